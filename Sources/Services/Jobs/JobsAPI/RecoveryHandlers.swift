import Cluster
import Host
import JobEngine
import Reactor
import Web

/// The routes that let an operator continue without a node, or without the jobs that were on its disk.
enum RecoveryHandlers {
    static let begin: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        guard let nodes = exchange.readJSON(body, { readNodes("without", &$0) }) else { return }
        runRecovery(call) { $0.begin(without: nodes, time: call.time, completion: $1) }
    }

    static let recover: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        let nodes = exchange.readJSON(body) { fields in
            let nodes = readNodes("nodes", &fields)
            if fields.required("acceptLoss", .boolean) == false {
                fields.addError(
                    "acceptLoss", "expected true: jobs and database writes that only these nodes had are lost")
            }
            return nodes
        }
        guard let nodes else { return }
        runRecovery(call) { $0.recover(nodes, time: call.time, completion: $1) }
    }

    static let salvage: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        runRecovery(call, within: salvageTime) { $0.salvage(time: call.time, completion: $1) }
    }

    static let resume: APIRoute.Handler = { service, exchange, _ in
        guard exchange.admitsToWholeCluster() else { return }
        let call = JobExchange(service, exchange)
        guard LoopParts.of(service.loop).registry.view.isCopied else { return resumePartitions(call) }
        service.changeRegistry(RegistryView.copiedKey, to: Array("false".utf8), for: exchange) { _ in
            resumePartitions(call)
        }
    }

    private static func resumePartitions(_ call: JobExchange) {
        call.perform {
            await call.jobs.acceptDirectory()
            var resumed = 0
            for partition in call.jobs.partitions {
                if case .changed(let count, _) = try await call.run(.resume, in: partition) { resumed += count }
            }
            call.answer { $0.member("partitions", resumed) }
        }
    }

    private static func readNodes(_ name: String, _ fields: inout JSONFields) -> [NodeID]? {
        let nodes = fields.required(name, .array(of: .text("the id of a node") { NodeID($0) }, countMax: nodesMax))
        if nodes?.isEmpty ?? false { fields.addError(name, "expected at least one node") }
        return nodes
    }

    private static let nodesMax = 100
    /// Extra time for the response, on top of the time that the nodes get to agree.
    private static let answerTime = Interval.seconds(5)
    /// The extra time for a salvage, which first copies whole files.
    private static let salvageTime = Interval.hours(1)

    /// Runs `action` on the first loop.
    private static func runRecovery(
        _ call: JobExchange, within time: Interval = answerTime,
        _ action: @escaping @Sendable (JobService.Parts, @escaping JobService.Parts.RecoveryCompletion) -> Void
    ) {
        guard !call.isBound else {
            return call.exchange.respond(
                .forbidden, "This affects all queues, but the token is limited to some.")
        }
        call.allow(wait: time)
        let callerLoop = call.exchange.loop
        call.jobs.tellLater { jobs in
            guard let parts = jobs.parts else { preconditionFailure("a request before the start") }
            action(parts) { result in callerLoop.executeHereOrThere { answer(call, result) } }
        }
    }

    private static func answer(_ call: JobExchange, _ result: Result<JobRecovery, Problem>) {
        guard call.exchange.isAnswerable else { return }
        switch result {
        case .success(let recovery):
            call.answer { json in
                json.member("partitions", recovery.partitions)
                json.member("empty", recovery.empty)
                let lost = (recovery.lostDatabases + recovery.salvaged.flatMap(\.lostDatabases)).sorted()
                for (name, numbers) in [("lostDatabases", lost), ("rewoundDatabases", recovery.rewoundDatabases)] {
                    json.array(name) { json in for number in numbers { json.integer(Int(number)) } }
                }
                guard !recovery.salvaged.isEmpty else { return }
                json.member("salvaged", recovery.salvaged.reduce(0) { $0 + $1.jobs })
                json.member("lost", recovery.salvaged.reduce(0) { $0 + $1.lost })
                json.member("lacksLatest", recovery.salvaged.contains(where: \.lacksLatest))
                for (name, lines) in [("notes", recovery.salvaged.flatMap(\.notes)), ("failures", recovery.failures)]
                where !lines.isEmpty {
                    json.array(name) { json in for line in lines { json.string(line) } }
                }
            }
        case .failure(let problem): call.exchange.respond(problem)
        }
    }
}
