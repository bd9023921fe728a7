import Cluster
import Host
import JobEngine
import Raft
import Reactor
import Settings

/// A worker inside the leader: leases the jobs of pushed queues, calls the application, and settles them
/// (job rule: push). So retries, limits and breakers need no second implementation. Used on the first loop.
///
/// Leases are short and extended while a call lasts, so a new leader calls again soon after this one dies. Calls go on
/// when leadership moves, because settlements follow the leader.
final class Pusher: @unchecked Sendable {
    // The push loop holds a reference only to call back to the first loop, and never touches the state.

    private struct Flight {
        let job: LeasedJob
        /// The monotonic time at which the lease was last granted or extended.
        var renewedAt: MonotonicTime
        var isExtending = false
    }

    var keys: PushKeys? { didSet { held.reconcileSoon() } }
    var addresses = AddressGuard()
    var failures = PushFailures()
    /// Calls that have ended since the node started, by outcome.
    private(set) var ended = ["completed": 0, "failed": 0, "released": 0, "aborted": 0]

    private let held: HeldPartitions
    private let leases: WaitingLeases
    private let calls: JobForwarder
    private let callsMax: Int
    private var pushLoop: PushLoop?
    /// The pushed queues of the partitions that this node leads.
    private var queues: [String: JobPartitionID] = [:]
    /// The pending lease request for each queue.
    private var waits: [String: WaitingLeases.Asker] = [:]
    /// Queues that are waiting for room to make more calls, in order of arrival.
    private var starved: [String] = []
    private var flights: [UInt64: Flight] = [:]
    private var bytes = 0
    /// Starts far above the numbers that `JobForwarder` gives to this node's other lease requests.
    private var latestNumber: UInt64 = 1 << 63
    private var outbox: [JobPartitionID: [(number: UInt64, settlement: Settlement)]] = [:]
    private var unanswered = 0
    private var timer: LoopTimer?
    private var isTicking = false
    private var draining: (deadline: MonotonicTime, completion: (() -> Void)?)?

    private static let leaseTime = Interval.seconds(15)
    private static let extendAfter = Interval.seconds(5)
    private static let tickTime = Interval.milliseconds(250)
    private static let bytesMax = 64 << 20
    private static let jobsPerLease = 100

    init(_ held: HeldPartitions, _ leases: WaitingLeases, _ calls: JobForwarder, descriptors: Int) {
        self.held = held
        self.leases = leases
        self.calls = calls
        callsMax = min(1_000, descriptors / 4)
        timer = LoopTimer(loop: held.loop) { [unowned self] in tick() }
    }

    var count: Int { flights.count }

    /// The number of queues that this node cannot push because it has no signing key.
    var stalledCount: Int { keys == nil ? queues.count : 0 }

    private var loop: EventLoop { held.loop }
    private var room: Int { bytes < Self.bytesMax ? callsMax - flights.count : 0 }

    /// Called when leaders or queue rules may have changed.
    func updatePushedQueues() {
        loop.assertInLoop()
        queues = [:]
        for partition in held.statuses where partition.isLeader && draining == nil {
            guard let status = partition.copy?.automation, !held.isSuspended(status) else { continue }
            for (name, rules) in status.rules where rules.isPushed { queues[name] = partition.id }
        }

        for (name, asker) in waits where queues[name] == nil || keys == nil {
            waits[name] = nil
            leases.withdraw(asker)
        }
        failures.keep { [queues] in queues[$0] != nil }
        starved = []
        for name in queues.keys { wait(for: name) }
    }

    /// Takes no more jobs, and releases those whose calls last longer than `time`.
    func drain(time: Interval, completion: @escaping () -> Void) {
        draining = (loop.monotonicNow + time, completion)
        updatePushedQueues()
        finishDraining()
    }

    private func finishDraining() {
        loop.assertInLoop()
        if flights.isEmpty, outbox.isEmpty, unanswered == 0 { draining?.completion.take()?() }
    }
}

// MARK: - Leases

extension Pusher {
    private func wait(for name: String) {
        guard waits[name] == nil, keys != nil, let partition = queues[name] else { return }
        guard room > 0 else { return starved.append(name) }
        var request = LeaseRequest(queues: [name])
        request.max = min(room, Self.jobsPerLease)
        request.time = Self.leaseTime
        request.worker = "push:\(held.own.id)"
        latestNumber += 1
        let asker = WaitingLeases.Asker(node: held.own.id, number: latestNumber)
        waits[name] = asker
        let call = LeaseCall(id: calls.makeRequestID(), waits: true, parts: [LeaseCall.Part(partition, request)])

        leases.lease(call, asker) { [self] answer in
            waits[name] = nil
            // After a refusal the next reconciliation tries again, within a second.
            guard case .leased(let jobs) = answer, !jobs.isEmpty else { return }
            for job in jobs { start(job) }
            wait(for: name)
        }
    }

    private func start(_ job: LeasedJob) {
        latestNumber += 1
        let number = latestNumber
        // Other queues may have used up the capacity while this lease request was waiting.
        guard room > 0, draining == nil, let order = job.push else {
            return queueSettlement(job.givenBack, for: number)
        }
        flights[number] = Flight(job: job, renewedAt: loop.monotonicNow)
        bytes += job.byteCount
        startTicking()

        var call = PushCall(job: job, order: order, source: order.source)
        // Only a callback from before version 12 of the tables lacks a copy of its message.
        guard call.source == nil, let parent = call.reportedJob else { return send(number, call) }
        calls.begin(.query(.job(parent)), in: job.id.jobPartition, time: Self.extendAfter) { [self] reply in
            switch reply {
            case .answer(.job(let details)): call.source = CallbackSource(details)
            case .answer(.refused(.notFound)): break
            default: return end(number, .release(after: Self.tickTime))
            }
            send(number, call)
        }
    }

    private func send(_ number: UInt64, _ call: PushCall) {
        guard flights[number] != nil else { return }
        if pushLoop == nil { pushLoop = try? PushLoop(index: held.settings.loops, callsMax: callsMax) }
        guard let pushLoop, let keys else { return end(number, .release(after: Self.extendAfter)) }
        let callerLoop = loop
        let now = held.clusterTime
        pushLoop.send(number, call, keys, addresses, at: now) { [self] outcome in
            callerLoop.execute { [self] in end(number, outcome) }
        }
    }

    /// Ends a call. `outcome` is nil if the lease was lost, so that there is nothing to settle.
    private func end(_ number: UInt64, _ outcome: Settlement.Outcome?) {
        guard let job = flights.removeValue(forKey: number)?.job else { return }
        bytes -= job.byteCount
        if let outcome { failures.note(outcome, of: job) }
        var outcome = outcome
        // The queue's breaker says that the service is down, so the failure does not count against the job.
        if case .fail(let error, let retryIn, isFinal: false) = outcome, leases.decision(of: job.queue) != .all {
            let reason = JobError.cut("the breaker of its queue is not closed: \(error.message)")
            outcome = .release(after: retryIn ?? job.push?.backoff, reason: reason)
        }

        let word =
            switch outcome {
            case .complete: "completed"
            case .fail, .postpone: "failed"
            case .release, .giveBack: "released"
            case .extend, nil: "aborted"
            }
        ended[word, default: 0] += 1
        if let outcome {
            queueSettlement(Settlement(id: job.id, token: job.token, outcome: outcome), for: number)
        }

        while room > 0, !starved.isEmpty { wait(for: starved.removeFirst()) }
        finishDraining()
    }

    func forgetIdleFailures(among queues: [QueueFigures]) {
        failures.forgetIdle(among: queues) { [leases] in leases.decision(of: $0) != .all }
    }

    private func abort(_ number: UInt64, _ outcome: Settlement.Outcome? = nil) {
        pushLoop?.abort(number)
        end(number, outcome)
    }

    private func startTicking() {
        guard !isTicking, !flights.isEmpty else { return }
        isTicking = true
        timer?.start(after: Self.tickTime)
    }

    private func tick() {
        isTicking = false
        let now = loop.monotonicNow
        for (number, flight) in flights {
            if now >= (draining?.deadline ?? .never) {
                abort(number, .release(after: nil))
            } else if now >= flight.renewedAt + Self.leaseTime {
                abort(number)
            } else if now >= flight.renewedAt + Self.extendAfter, !flight.isExtending {
                flights[number]?.isExtending = true
                let extend = Settlement.Outcome.extend(lease: nil, progress: nil)
                queueSettlement(Settlement(id: flight.job.id, token: flight.job.token, outcome: extend), for: number)
            }
        }
        startTicking()
    }
}

// MARK: - Settlements

extension Pusher {
    /// Queues a settlement, so that those of one turn can share a log entry.
    private func queueSettlement(_ settlement: Settlement, for number: UInt64) {
        if outbox.isEmpty { loop.atEndOfTurn { [self] in flush() } }
        outbox[settlement.id.jobPartition, default: []].append((number, settlement))
    }

    private func flush() {
        let batches = outbox
        let sentAt = loop.monotonicNow
        outbox = [:]
        for (partition, all) in batches {
            var rest = all[...]
            while !rest.isEmpty {
                let count = rest.prefix(Self.jobsPerLease).prefix { !$0.settlement.needsOwnEntry }.count
                let batch = rest.prefix(max(1, count))
                rest = rest.dropFirst(batch.count)
                unanswered += 1
                let command = JobCommand.settle(batch.map(\.settlement))
                calls.begin(
                    .command(command, id: nil), in: partition, time: draining == nil ? Self.leaseTime : .seconds(2)
                ) {
                    [self] reply in
                    unanswered -= 1
                    for (index, (number, _)) in batch.enumerated() { noteExtension(of: number, reply, index, sentAt) }
                    finishDraining()
                }
            }
        }
    }

    /// Handles the reply to a lease extension. Replies for calls that have already ended are ignored.
    private func noteExtension(of number: UInt64, _ reply: JobReply, _ index: Int, _ sentAt: MonotonicTime) {
        flights[number]?.isExtending = false
        guard flights[number] != nil, case .answer(.settled(let all)) = reply, index < all.count else { return }
        if case .done = all[index] { flights[number]?.renewedAt = sentAt } else { abort(number) }
    }
}

extension Settlement {
    /// True for a large response. A hundred of those would not fit into one log entry.
    fileprivate var needsOwnEntry: Bool {
        if case .complete(let result?) = outcome { result.count > JobLimits.shortResultBytesMax } else { false }
    }
}

extension JobID {
    /// The job's partition. Use it only for ids that the job service generated, as it does not check the range.
    var jobPartition: JobPartitionID { JobPartitionID(rawValue: UInt16(partition)) }
}
