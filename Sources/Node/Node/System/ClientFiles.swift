import Host
import Reactor
import Web

/// `GET /assets/…`: the client for web applications, from the node that it will talk to, so that their versions match.
///
/// Applications fetch it before they have a token, so it is open to everybody.
enum ClientFiles {
    static let routes: [APIRoute] = [
        APIRoute(
            Route(.get, "/assets/tribe.ts", .getClientSource, .anywhere { _, exchange, _ in source.answer(exchange) })),
        APIRoute(
            Route(
                .get, "/assets/tribe-client.tgz", .getClientPackage,
                .anywhere { _, exchange, _ in package.answer(exchange) })),
        APIRoute(
            Route(
                .get, "/assets/tribe-browser.js", .getBrowserClient,
                .anywhere { _, exchange, _ in browser.answer(exchange) })),
    ]

    // Not video/mp2t, which `.ts` stands for in the registry of media types.
    private static let source = EmbeddedFile("tribe.ts", contentType: "text/plain; charset=utf-8")
    private static let package = EmbeddedFile("tribe-client.tgz", contentType: "application/gzip")
    // A page imports a module of another origin only with this field.
    private static let browser = EmbeddedFile(
        "tribe-browser.js", contentType: "text/javascript; charset=utf-8", headers: "Access-Control-Allow-Origin: *\r\n"
    )
}

extension Operation {
    fileprivate static let getClientSource = Operation(
        "getClientSource", "The client for web applications, in TypeScript",
        detail: "One file without dependencies, to copy into an application.",
        tag: .system, role: .open,
        answers: answers(Content(type: "text/plain", schema: .string)))

    fileprivate static let getBrowserClient = Operation(
        "getBrowserClient", "The client for pages that listen to channels",
        detail: "An ES module without imports.",
        tag: .system, role: .open,
        answers: answers(Content(type: "text/javascript", schema: .string)))

    fileprivate static let getClientPackage = Operation(
        "getClientPackage", "The client for web applications, as a package",
        detail: "For `npm install` with this address: ES module, CommonJS and types.",
        tag: .system, role: .open,
        answers: answers(Content(type: "application/gzip", schema: .bytes)))
}
