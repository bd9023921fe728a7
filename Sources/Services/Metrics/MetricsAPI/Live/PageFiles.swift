import Host
import Reactor
import Web

/// The files of the dashboard, embedded from the folder Page. They contain no data: the dashboard uses the same routes
/// as any other client, with the user's token.
enum PageFiles {
    static let routes: [APIRoute] = [
        APIRoute(Route(.get, "/assets/page/{file}", .getPageFile, .anywhere(handler(of: files)))),
        APIRoute(Route(.get, "/assets/page/views/{file}", .getPageView, .anywhere(handler(of: views)))),
    ]

    /// The policy allows only scripts from this node, and `trusted-types` blocks turning text into markup. So names,
    /// keys and payloads can never run code.
    static let index = EmbeddedFile(
        "index.html", contentType: "text/html; charset=utf-8",
        headers: """
            Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
            connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
            require-trusted-types-for 'script'; trusted-types 'none'\r\nReferrer-Policy: no-referrer\r\n
            """)

    private static let files: [String: EmbeddedFile] = {
        var files = scripts(["main", "api", "dom", "format", "live", "parts", "plot", "redis", "value"], in: "")
        files["page.css"] = EmbeddedFile("page.css", contentType: "text/css; charset=utf-8")
        files["icon.svg"] = EmbeddedFile("icon.svg", contentType: "image/svg+xml")
        return files
    }()

    private static let views = scripts(
        [
            "overview", "application", "jobs", "job", "queues", "schedules", "sweeps", "workers", "cache", "databases",
            "breakers",
            "alerts", "cluster", "errors", "queue",
        ], in: "views/")

    private static func scripts(_ names: [String], in folder: String) -> [String: EmbeddedFile] {
        names.reduce(into: [:]) { files, name in
            files["\(name).js"] = EmbeddedFile("\(folder)\(name).js", contentType: "text/javascript; charset=utf-8")
        }
    }

    private static func handler(of files: [String: EmbeddedFile]) -> APIRoute.Handler {
        { _, exchange, _ in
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
