import Cluster
import Host
import JobEngine
import Reactor
import Web

/// The routes about a job's steps.
enum StepHandlers {
    static let list: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let id = call.jobInPath() else { return }
        call.admit(id) {
            call.perform {
                let steps = try steps(in: try await call.ask(.steps(id), in: call.jobPartition(of: id)))
                call.answer { json in json.array("steps") { json in for step in steps { json.object(step.write) } } }
            }
        }
    }

    static let save: APIRoute.Handler = { service, exchange, body in
        handleStepRequest(JobExchange(service, exchange), body) { fields in
            let token = fields.required("token", .jobToken)
            let result = readResult(&fields, .result)
            return token.map { .save($0, result: result) }
        }
    }

    static let wait: APIRoute.Handler = { service, exchange, body in
        handleStepRequest(JobExchange(service, exchange), body, takesEvents: true) { fields in
            let token = fields.required("token", .jobToken)
            guard let start = JobBody.readStart(&fields) else {
                // Reports the missing deadline, unless an invalid one has been reported.
                if fields.errors.isEmpty { _ = fields.required("delay", .duration(in: JobRanges.delay)) }
                return nil
            }
            return token.map { .wait($0, until: start) }
        }
    }

    static let notify: APIRoute.Handler = { service, exchange, body in
        handleStepRequest(JobExchange(service, exchange), body, isFromWorker: false) {
            .notify(result: readResult(&$0))
        }
    }

    static let spawn: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        guard let id = call.jobInPath() else { return }
        let limits = JSONLimits(bytesMax: EnqueueHandlers.batchBodyMax(service.node))
        var log: LineBatch?
        let found = exchange.readJSON(body, limits: limits) { fields -> (String, JobToken, [JobBody])? in
            log = LineBatch.read(&fields)
            let name = fields.required("name", .jobName)
            let token = fields.required("token", .jobToken)
            let children = fields.required("jobs", .array(of: child, countMax: JobLimits.jobsPerEntryMax))
            guard let name, let token, let children else { return nil }
            return (name, token, children)
        }
        guard case (let name, let token, var children)? = found,
            call.checkPayloadSizes(children.map(\.job.payload.count))
        else { return }
        JobTrace(of: exchange.head)?.attach(to: &children, as: .child)
        let queues = Set(children.map(\.queue)).subtracting([""])
        guard queues.count <= 1 else { return exchange.respond(Problem(JobRefusal.otherQueue)) }
        var request = StepRequest(id: id, name: name, .spawn(token, jobs: children.map(\.job), queue: queues.first))
        request.log = log
        run(request, call)
    }

    /// The queue is empty if the child names none.
    private static let child = JSONShape<JobBody>.object { fields in
        let queue = fields.optional("queue", .queueName)
        return JobBody.readJob(&fields, as: .child).map { JobBody(queue: queue ?? "", job: $0) }
    }

    private static func readEvents(_ fields: inout JSONFields, of name: String?) -> [String] {
        let isJoin = fields.optional("children", .boolean) ?? false
        guard let events = fields.optional("on", .array(of: .jobName, countMax: JobLimits.eventsMax)) else {
            return isJoin ? JobStep.joinEvents : []
        }
        if isJoin { fields.addError("on", "give on or children, not both") }
        let distinct = Set(events.map { Array($0.utf8) })
        if events.isEmpty || distinct.count < events.count {
            fields.addError("on", "list 1 to \(JobLimits.eventsMax) names, each of them once")
        } else if let name, distinct.contains(Array(name.utf8)) {
            fields.addError("on", "the wait needs a name that is not among its events")
        }
        return events
    }

    /// Keeps an explicit JSON null, which is a valid result.
    static func readResult(_ fields: inout JSONFields, _ shape: JSONShape<[UInt8]> = .shortSource) -> [UInt8]? {
        let errors = fields.errors
        guard let value = fields.value("result") else { return nil }
        return shape.read(value, errors)
    }

    private static func handleStepRequest(
        _ call: JobExchange, _ body: Span<UInt8>, takesEvents: Bool = false, isFromWorker: Bool = true,
        _ readAction: (inout JSONFields) -> StepRequest.Action?
    ) {
        guard let id = call.jobInPath() else { return }
        let request = call.exchange.readJSON(body, limits: WorkerHandlers.reportLimits) { fields -> StepRequest? in
            let name = fields.required("name", .jobName)
            let events = takesEvents ? readEvents(&fields, of: name) : []
            let log = isFromWorker ? LineBatch.read(&fields) : nil
            guard let action = readAction(&fields), let name else { return nil }
            var request = StepRequest(id: id, name: name, action, events: events)
            request.log = log
            return request
        }
        if let request { run(request, call) }
    }

    private static func run(_ request: StepRequest, _ call: JobExchange) {
        call.admit(request.id) {
            call.perform {
                let steps = try steps(in: try await call.run(.step(request), in: call.jobPartition(of: request.id)))
                guard let step = steps.first else { throw Problem.unexpectedAnswer }
                call.answer(.ok, step.write)
            }
        }
    }

    static func steps(in answer: JobAnswer) throws -> [JobStep] {
        if case .steps(let steps) = answer { return steps }
        if case .settled(let outcomes) = answer, let problem = outcomes.first.flatMap({ Problem($0) }) { throw problem }
        throw Problem.unexpectedAnswer
    }
}

extension JobStep {
    fileprivate func write(to json: inout JSONWriter) {
        json.member("name", name)
        json.member("state", "\(state)")
        json.member("at", time: at)
        if let result, state != .elapsed { json.member("result", json: result) }
        if let until { json.member("runAt", time: until) }
        if isJoin { json.member("children", true) } else if !events.isEmpty { json.member("on", texts: events) }
        if let event { json.member("event", event) }
    }
}
