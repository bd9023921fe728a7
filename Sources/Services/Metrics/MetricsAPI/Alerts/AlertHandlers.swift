import Cluster
import Host
import Reactor
import Web

/// The routes of alerts. What they read is on every loop; changes go by the registry.
enum AlertHandlers {
    typealias Handler = APIRoute.Handler

    static let list: Handler = { service, exchange, _ in
        let view = LoopParts.of(service.loop).registry.view
        let evaluator = AlertService.evaluator(in: LoopParts.of(service.loop).cluster.view)
        var json = JSONWriter()
        AlertDocument.write(view, evaluator: evaluator?.text, to: &json)
        exchange.answer(json: json.span)
    }

    // MARK: Rules

    static let getRule: Handler = { service, exchange, _ in
        guard let id = ruleID(exchange) else { return }
        guard let kept = rule(id, on: service) else { return exchange.respond(.notFound, "No rule has this id.") }
        var json = JSONWriter()
        AlertDocument.write(kept, to: &json)
        exchange.answer(json: json.span)
    }

    /// Changes a rule, or makes one. What the body leaves out stays as it is.
    static let putRule: Handler = { service, exchange, body in
        guard let id = ruleID(exchange) else { return }
        let former = rule(id, on: service)?.rule
        var reason = ""
        let changed = exchange.readJSON(body) { fields in
            reason = fields.optional("reason", .alertText) ?? ""
            return AlertRule.read(&fields, id: id, changing: former)
        }
        guard let changed else { return }
        let rules = AlertDocument.rules(in: LoopParts.of(service.loop).registry.view)
        guard former != nil || rules.count < rulesMax else {
            return exchange.respond(.conflict, "The limit of \(rulesMax) rules has been reached.")
        }
        var json = JSONWriter()
        json.object { changed.writeMembers(to: &$0) }
        let node = service.node
        let callerLoop = service.loop
        service.changeRegistry(AlertDocument.rulePrefix + id, to: json.bytes, reason: reason, for: exchange) {
            pending in
            callerLoop.run {
                let families = await Metrics.of(node).figures().families
                let members = LoopParts.of(callerLoop).cluster.view.snapshot.members
                let warning = AlertFigures.warning(about: changed, families, members)
                if exchange.isAnswerable { answer(exchange, pending, warning: warning) }
            }
        }
    }

    /// A default rule becomes what it was at first; another one is gone.
    static let deleteRule: Handler = { service, exchange, _ in
        guard let id = ruleID(exchange) else { return }
        guard rule(id, on: service) != nil else { return exchange.respond(.notFound, "No rule has this id.") }
        service.changeRegistry(AlertDocument.rulePrefix + id, to: nil, for: exchange) { answer(exchange, $0) }
    }

    private static let rulesMax = 200

    private static func rule(_ id: String, on service: APIService) -> AlertDocument.KeptRule? {
        AlertDocument.rules(in: LoopParts.of(service.loop).registry.view).first { $0.rule.id == id }
    }

    private static func ruleID(_ exchange: HTTPExchange) -> String? {
        guard let match = exchange.match else { preconditionFailure("a rule's route without a match") }
        let head = exchange.head
        let id = String(copying: head.path.extracting(match.parameters[0]))
        guard AlertRule.isID(id) else {
            exchange.respond(invalid: [Problem.Failure(parameter: "id", "Expected \(AlertRule.idPhrase).")])
            return nil
        }
        return id
    }

    // MARK: Silences

    static let listSilences: Handler = { service, exchange, _ in
        var json = JSONWriter()
        json.object { json in
            json.array("items") { AlertDocument.writeSilences(LoopParts.of(service.loop).registry.view, to: &$0) }
            json.key("next")
            json.null()
        }
        exchange.answer(json: json.span)
    }

    static let create = QueryParameter("create", .flag, "Silence a rule that does not exist yet, instead of 404.")

    static let addSilence: Handler = { service, exchange, body in
        let asked = exchange.readJSON(body) { fields -> (AlertSilence, Interval, String)? in
            let rule = fields.optional("rule", .text("the id of a rule") { AlertRule.isID($0) ? $0 : nil })
            let labels = fields.optional("labels", .alertLabels) ?? []
            let time = fields.required("for", .duration(in: .seconds(1) ... .days(30)))
            let reason = fields.optional("reason", .alertText) ?? ""
            var random = SystemRandom()
            let id = String(random.next(), radix: 36)
            return time.map { (AlertSilence(id: id, rule: rule, labels: labels), $0, reason) }
        }
        guard let (silence, time, reason) = asked else { return }
        let key = AlertSilence.prefix + silence.id
        let until = service.loop.now + time
        let ids = AlertDocument.rules(in: LoopParts.of(service.loop).registry.view).map(\.rule.id)
        var warning: String?
        if let rule = silence.rule, !ids.contains(rule) {
            guard exchange[create] == true else { return exchange.respond(Problem(unknown: "rule", rule, among: ids)) }
            warning = "There is no rule \(rule) yet. The silence will apply to it once there is."
        }
        service.changeRegistry(key, to: silence.json, reason: reason, until: until, for: exchange) {
            [warning] pending in
            var json = JSONWriter()
            json.object { json in
                json.member("id", silence.id)
                json.member("until", time: until)
                if let warning { json.member("warning", warning) }
                json.array("pending") { json in for id in pending { json.string(id.text) } }
            }
            exchange.answer(json: json.span)
        }
    }

    static let silenceID = QueryParameter("id", .text(), "The silence's id; required.")

    static let deleteSilence: Handler = { service, exchange, _ in
        guard let id = exchange[silenceID] else {
            let detail = "Missing: the id of a silence. GET /api/admin/alerts/silences lists them."
            return exchange.respond(invalid: [silenceID.makeError(detail)])
        }
        let key = AlertSilence.prefix + id
        guard LoopParts.of(service.loop).registry.view[key] != nil else {
            return exchange.respond(.notFound, "No silence has this id, or it has ended.")
        }
        service.changeRegistry(key, to: nil, for: exchange) { answer(exchange, $0) }
    }

    // MARK: Testing

    static let test: Handler = { service, exchange, _ in
        let callerLoop = service.loop
        let author = exchange.authorName
        AlertService.of(service.node).tell { alerts in
            alerts.sendTestAlert(by: author) { results in
                callerLoop.executeHereOrThere {
                    guard exchange.isAnswerable else { return }
                    var json = JSONWriter()
                    json.object { json in
                        json.array("targets") { json in
                            for result in results {
                                json.object { json in
                                    json.member("name", result.target)
                                    json.member("taken", result.failure == nil)
                                    if let failure = result.failure { json.member("failure", failure) }
                                }
                            }
                        }
                    }
                    exchange.answer(json: json.span)
                }
            }
        }
    }

    // MARK: Answers

    private static func answer(_ exchange: HTTPExchange, _ pending: [NodeID], warning: String? = nil) {
        var json = JSONWriter()
        json.object { json in
            if let warning { json.member("warning", warning) }
            json.array("pending") { json in for id in pending { json.string(id.text) } }
        }
        exchange.answer(json: json.span)
    }
}
