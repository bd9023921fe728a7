import Host
import JobEngine
import Reactor
import Web

/// QStash's REST interface under `/v2`, on one loop (docs/qstash.md).
///
/// It bypasses the route table, because a destination is everything after the route's prefix, including slashes and the
/// query, and because errors have the form `{"error":"…"}`.
final class QStashFront: HTTPFallback {
    private unowned let service: APIService

    init(_ service: APIService) { self.service = service }

    var bodyMax: Int { EnqueueHandlers.batchBodyMax(service.node) }

    func claims(path: Span<UInt8>) -> Bool { path.starts(with: "/v2/") }

    func admits(_ exchange: HTTPExchange, hosts: [String]) -> Bool {
        guard let problem = objection(to: exchange, hosts: hosts) else { return true }
        exchange.respond(qstash: problem)
        return false
    }

    /// URLs may be secrets, so the role `read` is not enough for any route.
    private func objection(to exchange: HTTPExchange, hosts: [String]) -> Problem? {
        let head = exchange.head
        if let refusal = BrowserRules.refusal(of: head, hosts: hosts, isChange: !head.method.isSafe) {
            return Problem(refusal.code, refusal.detail)
        }

        guard !service.access.isUnguarded else { return nil }
        switch service.access.requester(of: exchange) {
        case .missing, .wrong: return Problem(.unauthorized, "Set QSTASH_TOKEN to a valid token of this cluster.")
        case .unsure: return Problem(.noQuorum, LoopAccess.unsureText)
        case .tooMany: return Problem(.tooManyRequests, "Too many logins from this address have failed.")
        case .token(let token):
            exchange.caller = token
            let role: Roles = head.path.starts(with: "/v2/keys") ? .admin : .jobs
            guard token.roles.satisfy(role) else { return Problem(.forbidden, APIService.lacks(token, role)) }
            guard role != .admin || token.hasAllQueues else {
                return Problem(
                    .forbidden, "The keys sign for all queues, and the token '\(token.name)' is bound to some.")
            }
            return token.limiter?.acquire(now: EventLoop.nanoseconds).map { _ in
                Problem(.tooManyRequests, "The token '\(token.name)' has reached its rate limit.")
            }
        }
    }

    func respond(to exchange: HTTPExchange, body: Span<UInt8>) {
        let request = QStashRequest(JobExchange(service, exchange), body: Array(span: body))
        exchange.loop.run {
            do {
                let (status, json) = try await request.answer()
                exchange.respond(status, json: json)
            } catch {
                exchange.respond(qstash: Problem(error))
            }
        }
    }

    func refuseTimeout(of exchange: HTTPExchange) {
        exchange.respond(qstash: .invalid("X-Request-Timeout must be a duration such as 2s or 500ms."))
    }

    func expire(_ exchange: HTTPExchange) {
        exchange.respond(qstash: Problem(.deadline, "The request timed out, but may have taken effect."))
    }

    func refuse(_ exchange: HTTPExchange, _ refusal: HTTPRefusal) { exchange.respond(qstash: Problem(refusal)) }
}

extension Problem {
    static func invalid(_ detail: String) -> Problem { Problem(.badRequest, detail) }

    static let noWorkflows = Problem(
        .notImplemented, "Tribe does not have workflows, but its own jobs can have steps: see docs/steps.md.")

    static func notBuilt(_ feature: String) -> Problem {
        Problem(.notImplemented, "Tribe does not have \(feature): see docs/qstash.md.")
    }
}

extension HTTPExchange {
    fileprivate func respond(qstash problem: Problem) {
        var json = JSONWriter()
        json.object { $0.member("error", problem.errors.first?.detail ?? problem.detail) }
        respond(HTTPStatus(problem.entry.status == 422 ? 400 : problem.entry.status), json: json.bytes)
    }

    fileprivate func respond(_ status: HTTPStatus, json: [UInt8]) {
        guard isAnswerable else { return }
        answer(status, json: json.span)
    }
}
