import Cluster
import Host
import JobEngine
import Reactor

/// Holds the lease requests, from workers on any node, for the partitions that this node leads. Used on the first loop.
final class WaitingLeases {
    /// Identifies a lease request by the node that sent it and its call number on that node.
    struct Asker: Hashable {
        let node: NodeID
        let number: UInt64
    }

    private struct Wait {
        let call: LeaseCall
        let asker: Asker
        let completion: JobStore.Completion
        /// The request was granted before, so a worker may be running the jobs that it finds.
        let isRepeated: Bool
        /// A partition is being asked for jobs.
        var isLooking = false
        /// The asking node seems gone, so the request ends with the current look.
        var isEnding = false
    }

    private let partitions: any LeasePartitions
    /// The partitions that this node led at the last `dismissMisplaced`.
    private var led: Set<JobPartitionID> = []
    private var waiters = LeaseWaiters()
    private var waits: [UInt64: Wait] = [:]
    private var ids: [Asker: UInt64] = [:]
    private var latestID: UInt64 = 0
    /// Requests that were withdrawn while a partition was handling them. Any jobs granted to them are released.
    private var abandoned: Set<UInt64> = []
    private var granted = GrantedLeases()
    private let loop: EventLoop

    let breakers: (any BreakerStates)?
    private var gate = BreakerGate()
    private var gateTimer: LoopTimer?
    private var isWatchingGate = false
    /// The jobs for which watching workers were woken. Such a worker may take others instead, or be gone.
    private var announced: [ReadyJobs] = []
    private var announcedTimer: LoopTimer?

    /// The time between checks of the breakers that keep workers waiting.
    private static let gateTime = Interval.milliseconds(100)
    /// The longest that a watching worker has its jobs to itself. Then the next worker is woken, and looks for them.
    private static let announcedTime = Interval.milliseconds(25)

    init(_ partitions: any LeasePartitions, breakers: (any BreakerStates)?) {
        self.partitions = partitions
        loop = partitions.loop
        self.breakers = breakers
        gateTimer = LoopTimer(loop: loop) { [unowned self] in wakeReopenedQueues() }
        announcedTimer = LoopTimer(loop: loop) { [unowned self] in wake(exchange(&announced, with: [])) }
    }

    func close() {
        gateTimer?.close()
        gateTimer = nil
        announcedTimer.take()?.close()
    }

    func wake(_ ready: [ReadyJobs]) {
        gate.noteReady(ready)
        for id in waiters.wake(ready) { checkPartsForJobs(id, in: 0) }
    }

    var hasWaiters: Bool { !waits.isEmpty }

    /// Whether `wake` would put a lease for these jobs into their log before it returns. A worker with several
    /// partitions first asks the others, and one with several leaders is only told to come.
    func wouldLeaseAtOnce(_ jobs: ReadyJobs) -> Bool {
        guard let id = waiters.firstIdle(for: jobs), let call = waits[id]?.call else { return false }
        return call.parts.count == 1 && !call.onlyWatches
    }

    /// Answers "not the leader" to requests that wait on a partition that this node no longer leads
    /// (job rule: repeated leases).
    func dismissMisplaced() {
        let before = led
        led = partitions.led
        guard !before.isSubset(of: led) else { return }
        for (id, wait) in waits where !wait.isLooking && !leadsAll(wait.call) { remove(id)?.completion(nil) }
    }

    private func leadsAll(_ call: LeaseCall) -> Bool { call.parts.allSatisfy { partitions.leads($0.partition) } }

    /// Workers that wait for jobs, by queue.
    var waitingWorkers: [(queue: String, count: Int)] { waiters.queues.map { ($0, waiters.count(of: $0)) } }
}

// MARK: - Leases

extension WaitingLeases {
    /// Leases jobs from the first part that has any. A waiting call has no timeout here, because the requesting node
    /// enforces the deadline.
    func lease(_ call: LeaseCall, _ asker: Asker, completion: @escaping JobStore.Completion) {
        // Ignore a resent request: the original will be answered.
        guard ids[asker] == nil else { return }

        latestID += 1
        let id = latestID
        let repetition = granted.repetition(of: call, at: loop.monotonicNow)
        var call = repetition ?? call
        call.waits = call.waits && !waiters.isFull
        waits[id] = Wait(call: call, asker: asker, completion: completion, isRepeated: repetition != nil)
        ids[asker] = id

        if call.waits {
            let requests = call.parts.map(\.request)
            let waiter = LeaseWaiters.Waiter(
                queues: requests.flatMap(\.queues), types: requests[0].types, max: requests[0].max,
                since: loop.monotonicNow - .milliseconds(UInt64(call.waited)), nodes: Int(call.nodes),
                nodeIndex: Int(call.nodeIndex))
            waiters.enter(id, waiter)
        }
        checkPartsForJobs(id, in: 0)
    }

    /// Cancels a request whose worker has stopped waiting. A repeated grant is still answered, because only the
    /// requesting node knows whether a worker has its jobs.
    func withdraw(_ asker: Asker) {
        guard let id = ids[asker], waits[id]?.isRepeated == false else { return }
        if remove(id)?.isLooking == true { abandoned.insert(id) }
    }

    /// Ends the requests of nodes that are gone. A broken link is not enough: that node resends its requests, and finds
    /// them still waiting.
    ///
    /// The node may only seem gone, so each request is answered, and the node can then resend it. Jobs that a look in
    /// progress grants are not released, because a resent request gets the same jobs (job rule: abandoned grants).
    func dropAbsentNodes(_ isPresent: (NodeID) -> Bool) {
        for (asker, id) in ids where !isPresent(asker.node) {
            if waits[id]?.isLooking == true { waits[id]?.isEnding = true } else { remove(id)?.completion(nil) }
        }
    }

    private func remove(_ id: UInt64, with taken: [LeasedJob] = []) -> Wait? {
        guard let wait = waits.removeValue(forKey: id) else { return nil }
        ids[wait.asker] = nil
        gate.leave(id, queues: wait.call.parts.flatMap(\.request.queues))
        let woken = waiters.leave(id, with: taken)
        if !woken.isEmpty { loop.atEndOfTurn { [self] in for other in woken { checkPartsForJobs(other, in: 0) } } }
        return wait
    }

    /// Looks for jobs in each part of the call in turn, starting at `index`.
    private func checkPartsForJobs(_ id: UInt64, in index: Int) {
        guard let call = waits[id]?.call else { return }
        let part = call.parts[index]
        waits[id]?.isLooking = true
        let rules = partitions.rules(in: part.partition)
        guard !rules.isEmpty else { return run(call, part) { [self] in handleLeaseAnswer(id, call.id, index, $0) } }
        let waiter = call.waits ? id : nil
        let (request, turns) = gate.admit(part.request, of: waiter, at: loop.monotonicNow) { decision(rules[$0]) }
        watchGate()
        // A turn at a half-open breaker is used at once, or watching workers would pass it round and none would get it.
        var admitted = call
        admitted.onlyWatches = call.onlyWatches && turns.isEmpty
        run(admitted, LeaseCall.Part(part.partition, request)) { [self] answer in
            if case .leased(let jobs) = answer, !turns.isEmpty {
                for next in waiters.call(gate.returnUnusedTurns(turns, taken: jobs)) { checkPartsForJobs(next, in: 0) }
            }
            handleLeaseAnswer(id, call.id, index, answer)
        }
    }

    private func run(_ call: LeaseCall, _ part: LeaseCall.Part, completion: @escaping JobStore.Completion) {
        guard !call.onlyWatches else { return partitions.checkReadyJobs(for: part, completion: completion) }
        partitions.run(.lease(part.request), in: part.partition, id: call.id, completion: completion)
    }

    private func handleLeaseAnswer(_ id: UInt64, _ request: WriteID, _ index: Int, _ answer: JobAnswer?) {
        waits[id]?.isLooking = false
        let isAbandoned = abandoned.remove(id) != nil
        let call = waits[id]?.call
        let isLast = index + 1 == call?.parts.count
        switch answer {
        case .leased(let jobs) where !jobs.isEmpty:
            granted.note(request, in: jobs[0].id.jobPartition, at: loop.monotonicNow)
            if isAbandoned { return releaseJobs(jobs) }
            remove(id, with: jobs)?.completion(answer)
        case _ where answer == nil || call.map(leadsAll) == false || waits[id]?.isEnding == true:
            remove(id)?.completion(nil)
        case .hasReadyJobs where call?.onlyWatches == true:
            if let claim = waiters.takeClaim(of: id) {
                if announced.isEmpty { announcedTimer?.start(after: Self.announcedTime) }
                announced.append(claim)
            }
            remove(id)?.completion(answer)
        case .leased where isLast && call?.waits == true:
            if waiters.wait(id) { checkPartsForJobs(id, in: 0) }
        case _ where isLast: remove(id)?.completion(answer)
        default: checkPartsForJobs(id, in: index + 1)
        }
    }

    /// Releases jobs whose worker has gone. Others can lease them at once, and no attempt is counted
    /// (job rule: abandoned grants).
    private func releaseJobs(_ jobs: [LeasedJob]) {
        guard let first = jobs.first else { return }
        partitions.run(.settle(jobs.map(\.givenBack)), in: first.id.jobPartition, id: nil) { _ in }
    }
}

// MARK: - Breakers

extension WaitingLeases {
    func decision(of queue: String) -> BreakerGate.Decision {
        decision(partitions.rules(in: partitions.jobPartition(of: queue))[queue])
    }

    private func decision(_ rules: QueueRules?) -> BreakerGate.Decision {
        switch rules?.breaker.flatMap({ breakers?.position(ofBreaker: $0) }) {
        case .closed, nil: .all
        case .halfOpen: .trickle
        case .open: .none
        }
    }

    private func watchGate() {
        guard gate.isBusy, !isWatchingGate else { return }
        isWatchingGate = true
        gateTimer?.start(after: Self.gateTime)
    }

    private func wakeReopenedQueues() {
        isWatchingGate = false
        for queue in gate.reopened(at: loop.monotonicNow, decision(of:)) {
            for id in waiters.wakeAll(of: queue) { checkPartsForJobs(id, in: 0) }
        }
        watchGate()
    }
}

extension LeasedJob {
    /// Returns a job that no worker has seen.
    var givenBack: Settlement {
        Settlement(
            id: id, token: token, outcome: terms.isPoisonSuspect || terms.hasOffers ? .giveBack : .release(after: nil)
        )
    }
}
