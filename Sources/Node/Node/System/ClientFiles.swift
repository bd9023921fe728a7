import Host
import Reactor
import Settings
import Web

/// `GET /assets/…`: the clients, from the node that they will talk to, so that their versions match.
///
/// Applications fetch them before they have a token, so they are open to everybody.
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
        APIRoute(
            Route(
                .get, "/assets/\(wheelName)", .getPythonClient,
                .anywhere { _, exchange, _ in wheel.answer(exchange) })),
    ]

    // Not video/mp2t, which `.ts` stands for in the registry of media types.
    private static let source = EmbeddedFile("tribe.ts", contentType: "text/plain; charset=utf-8")
    private static let package = EmbeddedFile("tribe-client.tgz", contentType: "application/gzip")
    // pip refuses a wheel with any other form of name.
    private static let wheelName = "tribe_sdk-\(TribeVersion.text)-py3-none-any.whl"
    private static let wheel = EmbeddedFile(wheelName, contentType: "application/zip")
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

    fileprivate static let getPythonClient = Operation(
        "getPythonClient", "The client for Python, as a wheel",
        detail: "For `pip install` with this address.",
        tag: .system, role: .open,
        answers: answers(Content(type: "application/zip", schema: .bytes)))

    fileprivate static let getClientPackage = Operation(
        "getClientPackage", "The client for web applications, as a package",
        detail: "For `npm install` with this address: ES module, CommonJS and types.",
        tag: .system, role: .open,
        answers: answers(Content(type: "application/gzip", schema: .bytes)))
}
