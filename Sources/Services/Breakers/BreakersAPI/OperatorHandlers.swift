import BreakerEngine
import Host
import Reactor
import Web

/// The routes that operators change breakers with. Each change goes through the registry: it is in force on every node
/// that can be reached before the answer, survives restarts, and is in the audit.
enum OperatorHandlers {
    typealias Handler = APIRoute.Handler

    /// `PUT /v1/breakers/{name}`. An empty object takes the settings of its own away.
    static let set: Handler = { service, exchange, body in
        guard let name = BreakerName.read(exchange, allowsPrefix: true) else { return }
        guard exchange.readJSON(body, BreakerSettings.read) != nil else { return }
        let text = [UInt8](span: body)
        let isEmpty = text.filter { !" \t\r\n".utf8.contains($0) } == Array("{}".utf8)
        let loop = service.loop
        let isNew = LoopBreakers.of(loop)[name] == nil
        let former = settings(of: name, on: loop)
        service.changeRegistry(BreakerRecords.settingsKey(name), to: isEmpty ? nil : text, for: exchange) { _ in
            var json = JSONWriter(capacity: 1_024)
            if let breaker = LoopBreakers.of(loop)[name] {
                BreakerDocument(breaker, loop).write(to: &json, isNew: isNew, former: former)
            } else {
                json.object { json in
                    json.member("name", name)
                    json.key("settings")
                    BreakerDocument.write(settings(of: name, on: loop), to: &json)
                    json.key("formerSettings")
                    BreakerDocument.write(former, to: &json)
                }
            }
            exchange.answer(json: json.span)
        }
    }

    /// Those in force for a breaker or a prefix, which may be inherited.
    private static func settings(of name: String, on loop: EventLoop) -> BreakerSettings {
        BreakerRecords.rules(of: BreakerRecords.records(in: LoopParts.of(loop).registry.view)).settings(of: name)
    }

    static let reset = overrideHandler(to: .closed)
    static let close = overrideHandler(to: .closed)
    static let open = overrideHandler(to: .forcedOpen)
    static let disable = overrideHandler(to: .disabled)
    static let observe = overrideHandler(to: .observe)

    static let create = QueryParameter("create", .flag, "Create the breaker if it is unknown, instead of 404.")

    private static let timeMax = Interval.days(365)

    /// `POST /v1/breakers/{name}/open` and its like.
    private static func overrideHandler(to state: BreakerState) -> Handler {
        { service, exchange, body in
            guard let name = BreakerName.read(exchange) else { return }
            let read = exchange.readJSON(body, isOptional: true) { fields in
                let reason = fields.optional("reason", .reason) ?? ""
                let time = state == .closed ? nil : fields.optional("for", .duration(in: .seconds(1)...timeMax))
                return (reason: reason, time: time)
            }
            guard let (reason, time) = read, admits(name, service, exchange) else { return }
            let loop = service.loop
            let isNew = LoopBreakers.of(loop)[name] == nil
            setOverride(name, to: state, for: time, reason, service, exchange) {
                var json = JSONWriter(capacity: 1_024)
                guard let breaker = LoopBreakers.of(loop)[name] else {
                    return exchange.respond(
                        .overloaded, "The maximum number of breakers has been reached (breakers.max).")
                }
                BreakerDocument(breaker, loop).write(to: &json, isNew: isNew)
                exchange.answer(json: json.span)
            }
        }
    }

    /// If the breaker is unknown and may not be created, responds and returns false.
    private static func admits(_ name: String, _ service: APIService, _ exchange: HTTPExchange) -> Bool {
        let breakers = LoopBreakers.of(service.loop)
        guard breakers[name] == nil, exchange[create] != true else { return true }
        exchange.respond(Problem(unknown: "breaker", name, among: breakers.all.map(\.status.name)))
        return false
    }

    private static func setOverride(
        _ name: String, to state: BreakerState, for time: Interval? = nil, _ reason: String, _ service: APIService,
        _ exchange: HTTPExchange, completion: @escaping @Sendable () -> Void
    ) {
        let (value, until) = BreakerRecords.overrideRecord(to: state, for: time, now: service.loop.now)
        service.changeRegistry(
            BreakerRecords.stateKey(name), to: value, reason: reason, until: until, for: exchange
        ) { _ in completion() }
    }

    // MARK: The interface of web applications

    /// `GET /api/admin/circuit-breakers`
    static let states: Handler = { service, exchange, _ in answerStates(service.node, service.loop, exchange) }

    /// `POST /api/admin/circuit-breakers`
    static let act: Handler = { service, exchange, body in
        let read = exchange.readJSON(body) { fields in
            let action: Action? = fields.required("action", .word)
            let name = fields.optional("name", .text("the name of a breaker") { BreakerName.isName($0) ? $0 : nil })
            let reason = fields.optional("reason", .reason) ?? ""
            return action == nil ? nil : (name: name, reason: reason)
        }
        guard let (name, reason) = read else { return }
        if let name, !admits(name, service, exchange) { return }
        let node = service.node
        let loop = service.loop
        setOverride(name ?? BreakerRecords.all, to: .closed, reason, service, exchange) {
            answerStates(node, loop, exchange)
        }
    }

    private enum Action: String, CaseIterable { case reset }

    private static func answerStates(_ node: NodeContext, _ loop: EventLoop, _ exchange: HTTPExchange) {
        let states = BreakerRegistry.of(node).section("circuitBreakers", on: loop) ?? []
        exchange.answer(json: states.span)
    }
}

extension JSONShape where Output == String {
    fileprivate static var reason: JSONShape {
        .text("at most 500 bytes") { $0.utf8.count <= 500 ? $0 : nil }
    }
}
