import BreakerEngine
import Cluster
import Host
import Reactor
import Settings
import Web

/// The routes that applications use. They are answered by the loop of the request.
enum BreakerHandlers {
    typealias Handler = APIRoute.Handler

    /// Calls in one report.
    static let reportsMax = 1_000
    /// Refused calls that one report can add.
    private static let refusedMax: UInt64 = 1_000_000

    /// `POST /v1/breakers/{name}/acquire`
    static let acquire: Handler = { service, exchange, _ in
        guard let name = BreakerName.read(exchange) else { return }
        exchange.answer(json: LoopBreakers.of(service.loop).acquire(name).span)
    }

    /// `POST /v1/breakers/{name}/report`
    static let report: Handler = { service, exchange, body in
        guard let name = BreakerName.read(exchange) else { return }
        let reports = exchange.readJSON(body) { fields in
            fields.required("reports", .array(of: CallReport.shape, countMax: reportsMax))
        }
        guard let reports else { return }
        guard let refused = refusedCount(in: exchange.head) else {
            return exchange.respond(invalid: [Problem.Failure(header: "X-Tribe-Refused", "Expected a number of calls.")]
            )
        }

        let breaker = LoopBreakers.of(service.loop).recordCalls(
            reports, of: name, by: caller(of: exchange, service))
        breaker?.count(refused: refused)
        let loop = service.loop
        var json = JSONWriter(capacity: 64)
        json.object { json in
            json.member("state", (breaker?.status.state ?? .closed).word)
            breaker?.status.writeSlowTime(to: &json)
            if let wait = breaker?.status.timeLeft(monotonic: loop.monotonicNow, wall: loop.now) {
                json.member("retryAfter", wait.text)
            }
        }
        exchange.answer(json: json.span)
    }

    /// The calls that the client has refused without asking. Nil if the header is no number.
    private static func refusedCount(in head: HTTPRequestHead) -> UInt64? {
        for position in 0..<head.fieldCount
        where String(copying: head.name(at: position)).lowercased() == "x-tribe-refused" {
            return UInt64(String(copying: head.value(at: position))).map { min($0, refusedMax) }
        }
        return 0
    }

    /// Identifies the reporting client by the name that it gives, or else by its token and address.
    private static func caller(of exchange: HTTPExchange, _ service: APIService) -> CallerID {
        let head = exchange.head
        let seed = service.node.settings.placementSeed.rawValue
        if let name = head[.xTribeClient], !name.isEmpty { return CallerID(hash: XXH3.hash(name, seed: seed)) }
        let token = (exchange.caller as? Token)?.name ?? ""
        let address = exchange.peerAddress?.network ?? 0
        return CallerID(hash: XXH3.hash("\(token) \(address)".utf8.span, seed: seed))
    }

    /// `GET /v1/breakers/{name}`
    static let show: Handler = { service, exchange, _ in
        guard let name = BreakerName.read(exchange) else { return }
        guard let breaker = LoopBreakers.of(service.loop)[name] else {
            return exchange.respond(.notFound, "No caller has used a breaker of this name, and it has no settings.")
        }
        var json = JSONWriter(capacity: 1_024)
        BreakerDocument(breaker, service.loop).write(to: &json)
        exchange.answer(json: json.span)
    }

    /// `GET /v1/breakers/stream`
    static let stream: Handler = { service, exchange, _ in
        let breakers = LoopBreakers.of(service.loop)
        breakers.events.answer(exchange, isDraining: service.node.isDraining, snapshot: breakers.statesText)
    }
}

extension CallerID {
    /// Accepts any hash, and maps 0 to 1.
    fileprivate init(hash: UInt64) { self.init(rawValue: max(hash, 1)) }
}

extension CallReport {
    /// Longest duration of a call.
    private static let durationMax = Interval.days(1)
    private static let errorClassMax = 256

    static let shape = JSONShape<CallReport>.object { fields in
        let token = fields.optional("token", .text("a token returned by acquire") { CallToken($0) })
        let outcome: Word? = fields.required("outcome", .word)
        var report = CallReport(token: token, outcome: outcome?.outcome ?? .ignored)
        report.isRunning = outcome == .running
        report.wasRunning = fields.optional("wasRunning", .boolean) ?? false
        report.duration = fields.optional("duration", .duration(in: .zero...durationMax)) ?? .zero
        report.status = fields.optional("status", .integer(in: 0...999))
        report.errorClass = fields.optional(
            "class", .text("at most \(errorClassMax) bytes") { $0.utf8.count <= errorClassMax ? $0 : nil })
        report.isLocal = fields.optional("local", .boolean) ?? false
        report.retryAfter = fields.optional("retryAfter", .duration(in: .zero...durationMax))
        return outcome == nil ? nil : report
    }

    enum Word: String, CaseIterable {
        case success, failure, ignored, running

        fileprivate var outcome: CallOutcome {
            switch self {
            case .success: .success
            case .failure: .failure
            case .ignored, .running: .ignored
            }
        }
    }
}
