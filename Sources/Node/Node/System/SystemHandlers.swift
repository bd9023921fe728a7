import Cluster
import Host
import Reactor
import Settings
import Web

/// The routes about the node itself.
enum SystemHandlers {
    /// The loop turns, or this would not be answered.
    static let livez: APIRoute.Handler = { _, exchange, _ in
        answer(exchange, .ok, text: "ok\n")
    }

    static let verbose = QueryParameter("verbose", .flag, "One line for each check; needs no value.", role: .read)
    static let majority = QueryParameter(
        "majority", .flag, "Also fail while the node hears no majority of the members; needs no value.")

    static let readyz: APIRoute.Handler = { service, exchange, _ in
        let view = LoopParts.of(service.loop).cluster.view
        var readiness = NodeReadiness(service.node, view)
        if service.access.mayLackRevocations, !service.access.isUnguarded { readiness.noteThatNoTokenWorks() }
        if exchange[majority] == true { readiness.demandMajority(of: view.snapshot.members) }
        let text = exchange[verbose] == true ? readiness.lines : readiness.word + "\n"
        answer(exchange, readiness.isReady ? .ok : HTTPStatus(503), text: text)
    }

    private static func answer(_ exchange: HTTPExchange, _ status: HTTPStatus, text: String) {
        let response = exchange.respond(status)
        response.headers(
            "Content-Type: text/plain; charset=utf-8\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n")
        if status.isError, let seconds = ProblemCode.draining.entry.retryAfter {
            response.header("Retry-After", "\(seconds)")
        }
        response.finish(body: text)
    }

    static let openAPI: APIRoute.Handler = { service, exchange, _ in
        let response = exchange.respond(.ok)
        response.headers(
            "Content-Type: application/json\r\nCache-Control: no-cache\r\nX-Content-Type-Options: nosniff\r\n")
        response.finish(body: service.node.api.document)
    }

    /// Reads the settings anew on the first loop.
    static let reload: APIRoute.Handler = { service, exchange, _ in
        let callerLoop = service.loop
        SystemService.of(service.node).tell { system in
            guard let keeper = system.settingsKeeper else {
                return callerLoop.executeHereOrThere {
                    guard exchange.isAnswerable else { return }
                    exchange.respond(.noSettingsFile, "This node was started without a settings file.")
                }
            }
            keeper.reloadOnRequest { report in
                callerLoop.executeHereOrThere { answer(exchange, report) }
            }
        }
    }

    private static func answer(_ exchange: HTTPExchange, _ report: ReloadReport) {
        guard exchange.isAnswerable else { return }
        guard report.errors.isEmpty else {
            let detail = "No setting was applied; generation \(report.generation) stays in force."
            return exchange.respond(Problem(.settingsRejected, detail, errors: report.errors.map(Problem.Failure.init)))
        }
        var writer = JSONWriter()
        writer.object { writer in
            writer.member("generation", report.generation)
            for (name, keys) in [("applied", report.applied), ("needsRestart", report.needsRestart)] {
                writer.array(name) { writer in
                    for key in keys { writer.string(key) }
                }
            }
            guard !report.warnings.isEmpty else { return }
            writer.array("warnings") { writer in for warning in report.warnings { writer.string(warning) } }
        }
        exchange.answer(json: writer.span)
    }

    static let errorPage: APIRoute.Handler = { _, exchange, _ in
        guard let match = exchange.match else { preconditionFailure("an error page without a route") }
        let head = exchange.head
        let code = head.path.extracting(match.parameters[0])
        guard let page = ProblemPage(code: code, accept: head[.accept]) else {
            return exchange.respond(.notFound, "No error has this code.")
        }
        let response = exchange.respond(.ok)
        response.header("Content-Type", page.contentType)
        response.headers("Vary: Accept\r\nCache-Control: no-cache\r\nX-Content-Type-Options: nosniff\r\n")
        response.headers("Content-Security-Policy: default-src 'none'; style-src 'unsafe-inline'\r\n")
        response.finish(body: page.body.span)
    }
}

extension Problem.Failure {
    /// A pointer into the settings file, or no place where a variable or flag is at fault.
    fileprivate init(_ failure: SettingError) {
        let text = failure.hint.isEmpty ? failure.message : "\(failure.message). \(failure.hint)"
        switch failure.place {
        case .file(_, let pointer, let line, let column):
            self.init(pointer: pointer, detail: "line \(line), column \(column): \(text)")
        case .variable(let name), .flag(let name):
            self.init(pointer: "", detail: "\(name): \(text)")
        }
    }
}
