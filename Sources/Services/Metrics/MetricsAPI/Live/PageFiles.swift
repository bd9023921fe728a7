import Host
import Reactor
import Web

/// The files of the dashboard, embedded from Sources/Node/Dashboard. They contain no data: the dashboard uses the same
/// routes as any other client, with the user's token.
enum PageFiles {
    static let routes: [APIRoute] = [
        APIRoute(Route(.get, "/assets/page/{file}", .getPageFile, .anywhere(handler(for: "page/")))),
        APIRoute(Route(.get, "/assets/page/views/{file}", .getPageView, .anywhere(handler(for: "page/views/")))),
    ]

    /// The policy allows only scripts from this node, and `trusted-types` blocks turning text into markup. So names,
    /// keys and payloads can never run code.
    static let index = EmbeddedFile(
        "page/index.html", contentType: "text/html; charset=utf-8",
        headers: """
            Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
            connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
            require-trusted-types-for 'script'; trusted-types 'none'\r\nReferrer-Policy: no-referrer\r\n
            """)

    /// HTML is missing on purpose: `index` must not be served without its policy.
    private static let contentTypes: [Substring: StaticString] = [
        "js": "text/javascript; charset=utf-8", "css": "text/css; charset=utf-8", "svg": "image/svg+xml",
    ]

    /// The assets directly in `folder`, by their names there.
    private static func files(in folder: String) -> [String: EmbeddedFile] {
        var files: [String: EmbeddedFile] = [:]
        for path in Assets.names where path.hasPrefix(folder) {
            let name = path.dropFirst(folder.count)
            guard !name.contains("/"), let type = contentTypes[name.split(separator: ".").last ?? ""] else { continue }
            files[String(name)] = EmbeddedFile(path, contentType: type)
        }
        return files
    }

    private static func handler(for folder: String) -> APIRoute.Handler {
        let files = files(in: folder)
        return { _, exchange, _ in
            guard let match = exchange.match else { preconditionFailure("a file's route without a match") }
            let head = exchange.head
            let name = String(copying: head.path.extracting(match.parameters[0]))
            guard let file = files[name] else { return exchange.respond(.notFound, "The dashboard has no such file.") }
            file.answer(exchange)
        }
    }
}

extension Operation {
    fileprivate static let getPageFile = file("getPageFile", "A file of the dashboard")
    fileprivate static let getPageView = file("getPageView", "A view of the dashboard")

    private static func file(_ id: String, _ summary: String) -> Operation {
        Operation(
            id, summary, tag: .system, role: .open,
            parameters: [.path("file", .string, "Its name.")],
            answers: answers(Content(type: "*/*", schema: .bytes)), problems: [.notFound])
    }
}
