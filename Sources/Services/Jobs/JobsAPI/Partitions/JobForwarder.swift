import Cluster
import Host
import JobEngine
import Raft
import Reactor

/// Forwards the job requests of this node's clients to each partition's leader, which may be this node, and completes
/// each request once. Used on the first loop; `JobRequestTable` decides.
final class JobForwarder {
    enum Work {
        case command(JobCommand, id: WriteID?)
        case query(JobQuery)
        case lease(LeaseCall)
    }

    private struct Call {
        let partition: JobPartitionID
        var work: Work
        let began: MonotonicTime
        /// Receives nil if a lease request has to be split; see `lease`.
        let completion: (JobReply?) -> Void
        /// The number of times that it was sent to another node.
        var copies = 0
        /// It takes the bulk link whatever its size, so that it stays behind longer messages.
        var isInSeries = false
    }

    /// Commands from this turn that have not been sent yet.
    private struct Gathered {
        var bundle: JobBundle
        /// The first command's request id, which identifies the whole bundle.
        let id: WriteID?
        let time: Interval
        var completions: [(JobReply) -> Void] = []

        mutating func add(_ command: JobCommand, time: Interval, _ completion: @escaping (JobReply) -> Void) -> Bool {
            guard time == self.time, bundle.add(command) else { return false }
            completions.append(completion)
            return true
        }

        func complete(with reply: JobReply) {
            guard case .answer(let answer) = reply, completions.count > 1 else {
                for completion in completions { completion(reply) }
                return
            }
            for (completion, answer) in zip(completions, bundle.split(answer)) { completion(.answer(answer)) }
        }
    }

    /// By partition.
    private var gathered: [Gathered?]
    private var table = JobRequestTable()
    private var calls: [UInt64: Call] = [:]
    /// Higher than any call number that this node used before it restarted.
    private let firstNumber: UInt64
    private var latestNumber: UInt64
    /// Lease requests that were abandoned, but that the leader may still grant.
    private var recalled: Set<UInt64> = []
    private let own: NodeID
    /// Identifies this run of the process. Combined with a number, it forms a request id.
    private let sender: UInt64
    private var latestRequest: UInt64 = 0
    private let held: HeldPartitions
    private let leases: WaitingLeases
    private let loop: EventLoop
    private let send: ([PeerMessage]) -> Void
    /// Nodes without which jobs can't begin.
    var missing: [NodeID] = []
    /// The nodes that hold the cluster's jobs, if this node's jobs were started separately.
    var outrankedBy: [NodeID] = []
    private var timer: LoopTimer?
    private var isTicking = false

    /// If a recalled request is forgotten, its jobs become available again when their leases expire.
    private static let recalledMax = 100_000
    /// The time between deadline checks.
    private static let tickTime = Interval.milliseconds(25)
    /// Longer messages use the bulk link, where they cannot delay heartbeats.
    private static let controlMax = 32 << 10

    init(
        _ held: HeldPartitions, _ leases: WaitingLeases, send: @escaping ([PeerMessage]) -> Void
    ) {
        own = held.own.id
        loop = held.loop
        self.held = held
        self.leases = leases
        self.send = send
        gathered = held.all.map { _ in nil }
        var random = LoopRandom()
        sender = random.next() | 1
        firstNumber = loop.now.milliseconds << 20
        latestNumber = firstNumber
        timer = LoopTimer(loop: loop) { [unowned self] in tick() }
    }

    func leader(of partition: JobPartitionID) -> NodeID? { table.route(of: partition).leader }

    func makeRequestID() -> WriteID {
        latestRequest += 1
        return WriteID(high: sender, low: latestRequest)
    }

    func close() {
        timer?.close()
        timer = nil
    }
}

// MARK: - Calls

extension JobForwarder {
    /// `completion` is called on this loop within `time`.
    func begin(_ work: Work, in partition: JobPartitionID, time: Interval, completion: @escaping (JobReply) -> Void) {
        var work = work
        // A lease from another node may have offered logs and refunds before this one has heard of the finish. A
        // refused settlement would run its job again.
        if held.isUpgradeFinished != true, case .command(let command, let id) = work {
            work = .command(command.withoutLogs(keepsRefunds: false), id: id)
        }

        let index = Int(partition.rawValue)
        if case .command(let command, let id) = work, index < gathered.count, !mayBeRefused(command) {
            if gathered[index]?.add(command, time: time, completion) == true { return }
            sendGathered(to: partition)
            var new = Gathered(bundle: JobBundle(), id: id, time: time)
            if new.add(command, time: time, completion) {
                gathered[index] = new
                return loop.atEndOfTurn { [self] in sendGathered(to: partition) }
            }
        }
        _ = begin(work, partition, time, isPatient: false) { $0.map(completion) }
    }

    /// Such a command shares no entry with those of other callers, which would be refused with it.
    private func mayBeRefused(_ command: JobCommand) -> Bool { isGateOpen(for: command) != true }

    /// Nil while this node cannot tell.
    private func isGateOpen(for command: JobCommand) -> Bool? {
        guard held.isUpgradeFinished != true else { return true }
        return command.needsFinish ? held.isUpgradeFinished : command.needsTables12 ? held.allowsTables12 : true
    }

    private func sendGathered(to partition: JobPartitionID) {
        guard let all = gathered[Int(partition.rawValue)].take() else { return }
        _ = begin(.command(all.bundle.command, id: all.id), partition, all.time, isPatient: false) {
            $0.map(all.complete)
        }
    }

    /// Like `begin` for each command, but they reach the log in this order. Those that can share an entry do.
    func begin(
        series commands: [JobCommand], in partition: JobPartitionID, time: Interval,
        completion: @escaping (_ index: Int, JobReply) -> Void
    ) {
        var entries: [(command: JobCommand, completion: (JobReply) -> Void)] = []
        var open: Gathered?
        func close() { if let all = open.take() { entries.append((all.bundle.command, all.complete)) } }
        for (index, command) in commands.enumerated() {
            let completion = { completion(index, $0) }
            let mayShare = !mayBeRefused(command)
            if mayShare, open?.add(command, time: time, completion) == true { continue }
            close()
            var new = Gathered(bundle: JobBundle(bytesMax: .max), id: nil, time: time)
            if mayShare, new.add(command, time: time, completion) {
                open = new
            } else {
                entries.append((command, completion))
            }
        }
        close()

        for entry in entries {
            let work = Work.command(entry.command, id: makeRequestID())
            _ = begin(work, partition, time, isPatient: false, isInSeries: entries.count > 1) {
                $0.map(entry.completion)
            }
        }
    }

    /// Returns the call's number. The reply is nil if the call's partitions no longer share a leader, in which case the
    /// caller must split it.
    func lease(_ call: LeaseCall, time: Interval, completion: @escaping (JobReply?) -> Void) -> UInt64 {
        // Send pending commands first: a worker often settles a job and asks for the next at once, and the settlement
        // may free a slot in the queue.
        for part in call.parts { sendGathered(to: part.partition) }
        return begin(.lease(call), call.parts[0].partition, time, isPatient: call.waits, completion)
    }

    private func begin(
        _ work: Work, _ partition: JobPartitionID, _ time: Interval, isPatient: Bool, isInSeries: Bool = false,
        _ completion: @escaping (JobReply?) -> Void
    ) -> UInt64 {
        latestNumber += 1
        guard outrankedBy.isEmpty else {
            loop.atEndOfTurn { [outrankedBy] in completion(.outranked(by: outrankedBy)) }
            return latestNumber
        }

        let bytes =
            switch work {
            case .command(let command, _): command.byteCount
            case .query, .lease: 500
            }
        let now = loop.monotonicNow
        calls[latestNumber] = Call(
            partition: partition, work: work, began: now, completion: completion, isInSeries: isInSeries)
        let number = latestNumber
        perform(
            table.begin(number, partition, bytes: bytes, deadline: now + time, isPatient: isPatient, at: now))
        startTicking()
        return number
    }

    /// Cancels a call whose caller has stopped waiting. Any jobs that are still granted to it are released.
    func withdraw(_ number: UInt64) {
        perform(table.withdraw(number))
        forget(number)
    }

    /// Removes a call, but remembers a lease request: it may still be granted after the call, or even this process, has
    /// ended.
    @discardableResult
    private func forget(_ number: UInt64) -> Call? {
        guard let call = calls.removeValue(forKey: number) else { return nil }
        if case .lease = call.work { noteRecalled(number) }
        return call
    }

    private func noteRecalled(_ number: UInt64) {
        recalled.insert(number)
        if recalled.count > Self.recalledMax { recalled = Set(recalled.sorted().suffix(Self.recalledMax / 2)) }
    }

    private func recall(_ number: UInt64, from node: NodeID) {
        guard let call = calls[number], case .lease = call.work else { return }
        if node == own { return leases.withdraw(WaitingLeases.Asker(node: own, number: number)) }
        send([PeerMessage(.jobs, JobMessage(.withdrawal, number: number, call.partition).bytes(), to: node)])
    }

    private func perform(_ directives: [JobRequestDirective]) {
        for directive in directives {
            switch directive {
            case .send(let number, let node): dispatch(number, to: node)
            case .recall(let number, let node): recall(number, from: node)
            case .end(let number, let end):
                guard let call = forget(number) else { continue }
                call.completion(reply(end))
            }
        }
    }

    private func reply(_ end: JobRequestEnd) -> JobReply {
        switch end {
        case .unavailable(let outage, let mayStand): .unavailable(outage, mayStand: mayStand)
        case .late(let mayStand): table.routes.isEmpty ? .notBegun(missing: missing) : .late(mayStand: mayStand)
        case .full: .full
        }
    }

    private func dispatch(_ number: UInt64, to node: NodeID) {
        guard let call = calls[number] else { return }
        if let refusal = refusal(of: call.work) { return end(number, at: node, with: refusal) }
        if node == own { return runHere(number, call) }
        if case .query(.durable(let log)) = call.work, log.request.needsLatestProtocol, !readsNewMessages(node) {
            return end(number, at: node, with: .answer(.refused(.upgradePending)))
        }
        calls[number]?.copies += 1

        let bytes: [UInt8]
        switch call.work {
        case .command(let command, let id):
            let head = JobMessage(.command, number: number, call.partition)
            bytes = head.bytes(capacity: command.byteCount, body: JobEntry(command, id: id).write)
        case .query(let query):
            bytes = JobMessage(.query, number: number, call.partition).bytes { $0.append(raw: query.bytes) }
        case .lease(var lease):
            lease.waited = UInt32(clamping: loop.monotonicNow.since(call.began).milliseconds)
            // Once a call may have been granted, it stays a lease: only that repeats the grant.
            lease.onlyWatches = lease.onlyWatches && held.peers.isDirect(node)
            calls[number]?.work = .lease(lease)
            bytes = JobMessage(lease.onlyWatches ? .watch : .lease, number: number, call.partition).bytes {
                $0.append(raw: lease.bytes)
            }
        }

        guard bytes.count - JobMessage.size <= JobMessage.entryBytesMax else {
            return end(number, at: node, with: .full)
        }
        send([call.isInSeries ? PeerMessage(.jobs, bytes, to: node, over: .bulk) : Self.message(bytes, to: node)])
    }

    /// A node that is reached through another has no link to tell its version.
    private func readsNewMessages(_ node: NodeID) -> Bool {
        held.isUpgradeFinished == true || held.peers.view.snapshot.speaksLatest(node)
    }

    /// Nil unless a gate holds the work back.
    private func refusal(of work: Work) -> JobReply? {
        switch work {
        case .query(let query) where query.needsFinish && held.isUpgradeFinished != true:
            return held.isUpgradeFinished == nil ? .notBegun(missing: []) : .answer(.refused(.awaitsFinish))
        case .query: return nil
        // Old keys of databases 8 to 15 move into their logs before gate 14 opens.
        case .command(.durable, _) where held.zeroStage == .cache: return nil
        case .command(let command, _) where isGateOpen(for: command) == false:
            return .answer(.refused(.awaitsFinish))
        case .command(let command, _) where mayBeRefused(command): return .notBegun(missing: [])
        case _ where held.zeroStage == .cache: return .oldData
        case .command, .lease: return held.zeroStage.isGateOpen ? nil : .notBegun(missing: [])
        }
    }

    /// Ends a call in place of sending it.
    private func end(_ number: UInt64, at node: NodeID, with reply: JobReply) {
        if table.acceptAnswer(number, by: node) { calls.removeValue(forKey: number)?.completion(reply) }
    }

    static func message(_ bytes: [UInt8], to node: NodeID) -> PeerMessage {
        PeerMessage(.jobs, bytes, to: node, over: bytes.count > controlMax ? .bulk : .control)
    }

    private func runHere(_ number: UInt64, _ call: Call) {
        let completion: JobStore.Completion = { [self] in handleAnswer(number, $0, by: own) }
        switch call.work {
        case .command(let command, let id): held[call.partition]?.run(command, id: id, completion: completion)
        case .query(let query): held[call.partition]?.ask(query, completion: completion)
        case .lease(let lease):
            leases.lease(lease, WaitingLeases.Asker(node: own, number: number), completion: completion)
        }
    }
}

// MARK: - Answers

extension JobForwarder {
    /// - Parameter answer: nil if the node does not lead the partition.
    func handleAnswer(_ number: UInt64, _ answer: JobAnswer?, by node: NodeID) {
        guard let answer else { return table.turnedDown(number, by: node, at: loop.monotonicNow) }
        guard table.acceptAnswer(number, by: node), let call = calls.removeValue(forKey: number) else {
            if answer != .leased([]), recalled.remove(number) != nil || number <= firstNumber { releaseJobs(answer) }
            return
        }
        // Another copy of the request may still find jobs.
        if call.copies > 1, answer == .leased([]) { noteRecalled(number) }
        call.completion(.answer(answer))
    }

    /// Releases jobs whose worker has gone, so that other workers can lease them at once (job rule: abandoned grants).
    func releaseJobs(_ answer: JobAnswer) {
        guard case .leased(let jobs) = answer, let first = jobs.first else { return }
        begin(.command(.settle(jobs.map(\.givenBack)), id: nil), in: first.id.jobPartition, time: .seconds(10)) { _ in }
    }

    /// Called when a request could not be sent.
    func handleUnsent(_ number: UInt64) { table.handleUnsent(number, at: loop.monotonicNow) }

    func handleLinkLost(_ node: NodeID) { table.handleLinkLost(node, at: loop.monotonicNow) }

    func updateRoutes(_ routes: [JobRoute]) {
        guard routes != table.routes else { return }
        let split = calls.filter { _, call in
            guard case .lease(let lease) = call.work, !routes.isEmpty else { return false }
            let leader = routes[Int(call.partition.rawValue)].leader
            return lease.parts.contains {
                $0.partition != call.partition && (leader == nil || routes[Int($0.partition.rawValue)].leader != leader)
            }
        }

        for number in split.keys { withdraw(number) }
        perform(table.changed(routes))
        for (_, call) in split.sorted(by: { $0.key < $1.key }) { call.completion(nil) }
    }

    private func startTicking() {
        guard !isTicking, !table.isEmpty else { return }
        isTicking = true
        timer?.start(after: Self.tickTime)
    }

    private func tick() {
        isTicking = false
        perform(table.tick(at: loop.monotonicNow))
        startTicking()
    }
}
