import Host
import JobEngine
import Reactor
import Web

/// `POST /v1/jobs` and `POST /v1/jobs/batch`.
enum EnqueueHandlers {
    /// The limit on a batch's total payload bytes, unless `jobs.payloadMax` is higher.
    static let batchMax = 4 << 20
    /// The bytes allowed in a request body in addition to the payload.
    private static let envelopeMax = (64 << 10) + JobLimits.planBytesMax

    static let keyFor = QueryParameter(
        "keyFor", .duration(in: JobRanges.keyKept), "How long the key is remembered: 24h by default, at most 7d.")

    static func bodyMax(_ node: NodeContext) -> Int { node.live.jobPayloadMax + envelopeMax }

    static func batchBodyMax(_ node: NodeContext) -> Int {
        max(batchMax, node.live.jobPayloadMax) + 8 * envelopeMax
    }

    static let one: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        guard let repetition = call.readIdempotency(of: body) else { return }
        let limits = JSONLimits(bytesMax: bodyMax(service.node))
        let blocks = !service.node.live.awaitsTables12
        guard var job = exchange.readJSON(body, limits: limits, { JobBody.read(&$0, blocksByDefault: blocks) }),
            call.admits([job.queue]), call.checkPayloadSizes([job.job.payload.count])
        else { return }
        JobTrace(of: exchange.head)?.attach(to: &job.job, as: .enqueued)
        let request = EnqueueRequest(queue: job.queue, jobs: [job.job], idempotency: repetition.key)
        call.run(.enqueue(request), in: call.jobs.partition(of: request.queue)) { answer in
            guard case .enqueued(let jobs) = answer, let job = jobs.first else { return call.unexpected(answer) }
            call.answer(job.status) { job.write(to: &$0, hasDisk: call.hasDisk) }
        }
    }

    /// The jobs for one queue are enqueued atomically, unless each has a key. Different queues succeed or fail
    /// independently.
    static let many: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        let limits = JSONLimits(bytesMax: batchBodyMax(service.node))
        let blocks = !service.node.live.awaitsTables12
        guard var batch = exchange.readJSON(body, limits: limits, { Batch.read(&$0, blockByDefault: blocks) }),
            let repetition = call.readIdempotency(of: body, hasKeys: batch.keys != nil),
            call.admits(batch.jobs.map(\.queue)), call.checkPayloadSizes(batch.jobs.map(\.job.payload.count))
        else { return }
        batch.attachTraces(orElse: JobTrace(of: exchange.head))
        guard let keys = batch.keys else { return enqueue(batch.jobs, repetition.key, call) }
        let requests = zip(batch.jobs, keys).map { body, key in
            var key = key
            key.keptFor = repetition.keptFor ?? key.keptFor
            return EnqueueRequest(queue: body.queue, jobs: [body.job], idempotency: key)
        }
        enqueue(singly: requests, call)
    }

    private static func enqueue(_ jobs: [JobBody], _ key: IdempotencyKey?, _ call: JobExchange) {
        let shares = Share.groupByQueue(jobs)
        let outcomes = Collected<Outcome>(from: shares.count) { answer(call, $0, isRepeatable: key != nil) }
        for share in shares {
            let request = EnqueueRequest(queue: share.queue, jobs: share.jobs, idempotency: key)
            call.jobs.run(
                .enqueue(request), in: call.jobs.partition(of: share.queue), on: call.exchange.loop, time: call.time
            ) { reply in
                outcomes.add([Outcome(positions: share.positions, reply: reply)])
            }
        }
    }

    /// Each request has one job and its key.
    private static func enqueue(singly requests: [EnqueueRequest], _ call: JobExchange) {
        let outcomes = Collected<Outcome>(from: requests.count) { answer(call, $0, isRepeatable: true) }
        let shares = Dictionary(grouping: requests.indices) { call.jobs.partition(of: requests[$0].queue) }
        for (partition, positions) in shares {
            let commands = positions.map { JobCommand.enqueue(requests[$0]) }
            call.jobs.run(series: commands, in: partition, on: call.exchange.loop, time: call.time) { index, reply in
                outcomes.add([Outcome(positions: [positions[index]], reply: reply)])
            }
        }
    }

    /// The body of a batch.
    private struct Batch {
        var jobs: [JobBody]
        /// One for each job. It covers the job's own bytes, and so matches the `Idempotency-Key` of a single enqueue.
        var keys: [IdempotencyKey]?
        /// One for each job. They stand outside the jobs for the same reason as the header does.
        var traces: [String]?

        private static let texts = JSONShape<[String]>.array(of: .string, countMax: JobLimits.jobsPerEntryMax)
        private static let names = JSONShape<[String]>.array(of: .jobName, countMax: JobLimits.jobsPerEntryMax)
        private static let hashes = JSONShape<[UInt64]>.array(
            of: JSONShape { job, _ in XXH3.hash(job.span, seed: 0) }, countMax: JobLimits.jobsPerEntryMax)

        static func read(_ fields: inout JSONFields, blockByDefault: Bool) -> Batch? {
            let jobs = fields.required("jobs", JobBody.jobs(blockByDefault: blockByDefault))
            let names = fields.optional("keys", names)
            let traces = fields.optional("traces", texts)
            guard let jobs else { return nil }
            if jobs.isEmpty { fields.addError("jobs", "expected at least one job") }
            for (name, list) in [("keys", names), ("traces", traces)] where list?.count ?? jobs.count != jobs.count {
                fields.addError(name, "expected one for each job: \(jobs.count)")
            }

            var batch = Batch(jobs: jobs, traces: traces)
            if let names, let hashes = fields.required("jobs", hashes) {
                batch.keys = zip(names, hashes).map { IdempotencyKey(key: $0, body: $1) }
            }
            return batch
        }

        mutating func attachTraces(orElse shared: JobTrace?) {
            for index in jobs.indices {
                let own = traces.flatMap { traces in
                    let text = traces[index]
                    return JobTrace(text.utf8.span)
                }
                (own ?? shared)?.attach(to: &jobs[index].job, as: .enqueued)
            }
        }
    }

    /// The jobs of a batch that go to one queue.
    private struct Share: Sendable {
        let queue: String
        var jobs: [NewJob] = []
        /// The jobs' indexes in the batch.
        var positions: [Int] = []

        /// Groups the jobs by queue, in the order in which the queues first appear.
        static func groupByQueue(_ bodies: [JobBody]) -> [Share] {
            var shares: [Share] = []
            var known: [String: Int] = [:]
            for (position, body) in bodies.enumerated() {
                let index = known[body.queue] ?? shares.count
                if index == shares.count {
                    known[body.queue] = index
                    shares.append(Share(queue: body.queue))
                }
                shares[index].jobs.append(body.job)
                shares[index].positions.append(position)
            }
            return shares
        }
    }

    private struct Outcome: Sendable {
        let positions: [Int]
        let reply: JobReply
    }

    /// Responds with one result per job, in batch order. Unless all are stored, the answer is a problem.
    private static func answer(_ call: JobExchange, _ outcomes: [Outcome], isRepeatable: Bool) {
        guard call.exchange.isAnswerable else { return }
        let failed = outcomes.filter { Problem($0.reply) != nil }
        let first = failed.min { $0.positions[0] < $1.positions[0] }.flatMap { Problem($0.reply) }
        if let first, failed.count == outcomes.count { return call.exchange.respond(first) }

        let results = results(of: outcomes, call)
        func writeResults(to json: inout JSONWriter) {
            json.array("results") { json in for result in results { json.raw(result.span) } }
        }
        guard let first else { return call.answer(HTTPStatus(202), writeResults) }
        let stored = results.count - failed.reduce(0) { $0 + $1.positions.count }
        let advice =
            "\(stored) of the \(results.count) jobs are stored, and `results` tells which. Repeat the whole request "
            + "only if it has an Idempotency-Key or `keys`."
        // Proxies and HTTP libraries repeat a request by its status alone, and would add the stored jobs again.
        let problem = isRepeatable ? first : Problem(.conflict, first.detail)
        call.exchange.respond(problem.adding(advice), members: writeResults)
    }

    /// Each job's result as JSON.
    private static func results(of outcomes: [Outcome], _ call: JobExchange) -> [[UInt8]] {
        var results = [[UInt8]](repeating: [], count: outcomes.reduce(0) { $0 + $1.positions.count })
        let requestID = call.exchange.requestID.text
        for outcome in outcomes {
            let problem = Problem(outcome.reply)
            for (index, position) in outcome.positions.enumerated() {
                var json = JSONWriter()
                json.object { json in
                    if let problem { return problem.writeResult(to: &json, requestID) }
                    guard case .answer(.enqueued(let jobs)) = outcome.reply, index < jobs.count else { return }
                    json.member("status", Int(jobs[index].status.code))
                    jobs[index].write(to: &json, hasDisk: call.hasDisk)
                }
                results[position] = json.bytes
            }
        }
        return results
    }
}

extension Enqueued {
    /// 202 for a new job, or 200 for a duplicate.
    var status: HTTPStatus { HTTPStatus(isDuplicate ? 200 : 202) }
}

extension Problem {
    /// Writes the problem as one item of a batch's results.
    func writeResult(to json: inout JSONWriter, _ requestID: String) {
        json.member("status", Int(entry.status))
        json.key("problem")
        write(to: &json, requestID: requestID)
    }
}

extension JobExchange {
    /// Checks the payloads' sizes. If one is too large, responds with an error and returns false.
    func checkPayloadSizes(_ sizes: [Int]) -> Bool {
        let max = node.live.jobPayloadMax
        guard let position = sizes.firstIndex(where: { $0 > max }) else { return true }
        let which = sizes.count == 1 ? "The payload" : "The payload of job \(position)"
        let length = sizes[position]
        exchange.respond(
            .payloadTooLarge, "\(which) has \(length) bytes; the limit is \(ByteSize.render(max)) (jobs.payloadMax).")
        return false
    }

    /// Identifies a request, so that a retry can be recognised.
    fileprivate struct Repetition {
        /// Nil if the client sent no key.
        var key: IdempotencyKey?
        var keptFor: Interval?
    }

    /// Reads `Idempotency-Key` and `?keyFor=`. If either is invalid, responds with an error and returns nil.
    /// `hasKeys`: the body has a key for each job.
    fileprivate func readIdempotency(of body: Span<UInt8>, hasKeys: Bool = false) -> Repetition? {
        let head = exchange.head
        let keptFor = exchange[EnqueueHandlers.keyFor]
        guard let text = head[.idempotencyKey] else {
            guard keptFor != nil, !hasKeys else { return Repetition(keptFor: keptFor) }
            exchange.respond(invalid: [EnqueueHandlers.keyFor.makeError("This needs an Idempotency-Key header.")])
            return nil
        }

        let key = String(copying: text)
        guard JobName.isValid(key), !hasKeys else {
            let detail = hasKeys ? "Give this or `keys`, not both." : "Text of 1 to \(JobLimits.nameBytesMax) bytes."
            exchange.respond(invalid: [Problem.Failure(header: "Idempotency-Key", detail)])
            return nil
        }
        var value = IdempotencyKey(key: key, body: XXH3.hash(body, seed: 0))
        value.keptFor = keptFor ?? value.keptFor
        return Repetition(key: value)
    }
}
