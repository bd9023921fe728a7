import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport

/// A node with one job partition: the shipping `JobReplica`, `RedoCore` and `JobDatabase`, on SQLite in memory.
struct JobProcess: SimulatedProcess {
    typealias Configuration = RaftProcess.Configuration

    enum News {
        /// The process has started or replaced its file, and the connections of its clients are gone.
        case reset
        case leads(Term)
        case applied(LogPosition, JobAnswer)
        case reached(LogPosition, time: WallTime, digest: UInt64)
        case answered(UInt64, JobAnswer?)
        /// It has let leases end this long after its election.
        case endsLeases(after: Interval)
        /// It has put an entry into the log that sets the time back.
        case rewinds(LogIndex)
        case fault(RaftFault)
        case diverged
        case broken(BrokenInvariant)
        /// Its redo log could not be replayed.
        case damaged(String)
        /// A message for the process that wraps this one.
        case heard(RaftLinks.Message, from: RaftMember)
    }

    let own: RaftMember
    /// Nil: it has no file, or is replacing it.
    private(set) var replica: JobReplica?
    var news: [News] = [.reset]
    /// When its timer is due.
    private(set) var wakeAt: MonotonicTime = 0
    private var configuration: Configuration
    private var links: RaftLinks
    private var random: SeededRandom
    private var copy: JobDatabase?
    private var file: UInt64 = 0
    private let found: [String: [UInt8]]
    /// Present together with `replica`, and after a divergence until its writes have ended.
    private var disks: JobDisks?
    /// A write that creates, replaces or removes the file.
    private var wait: Wait?
    private var snapshots: [RaftMember] = []
    private var sentSnapshots: [RaftMember: LogIndex] = [:]
    private var led: (term: Term, since: MonotonicTime)?
    private var clock: ClusterClock
    private var clockOrigins: [NodeID: Int64] = [:]
    private var tellTimeAt: MonotonicTime = 0
    private var heartbeatsDueAt: MonotonicTime = 0
    private var backUpAt: MonotonicTime = 0
    /// Its file is to be set aside once the disk is free.
    private var isDiverged = false
    private var waiters = LeaseWaiters()
    /// The lease of the worker that waits for jobs. `isLooking`: the replica has it.
    private var parked: (ticket: UInt64, entry: JobEntry, isLooking: Bool)?

    private enum Wait {
        case identity
        case loss
        case install(from: RaftMember?)
    }

    private var mutant: Mutant? { configuration.mutant }
    private var files: JobFiles { configuration.files }

    init(_ start: ProcessStart<Configuration>) {
        (configuration, random, found) = (start.configuration, start.random, start.files)
        let newLife: UInt64 = random.next()
        let life = start.files["life"].map { UInt64(littleEndian: $0) } ?? newLife
        own = RaftMember(id: NodeID("n\(start.machine + 1)")!, uid: NodeUID(high: 0, low: life))
        links = RaftLinks(machine: start.machine, of: configuration.machines, own: own, at: start.moment.monotonic)
        clock = ClusterClock(startingAt: start.moment.monotonic)
    }

    mutating func handle(_ event: ProcessEvent<Configuration>, at moment: Moment, calls: inout [SystemCall]) {
        do {
            try handleEvent(event, at: moment, calls: &calls)
            compareClocks(at: moment, calls: &calls)
            coalescedHeartbeat(at: moment.monotonic, calls: &calls)
            try work(at: moment, calls: &calls)
        } catch {
            preconditionFailure("a database in memory has failed: \(error)")
        }
        let deadline = replica.map { min($0.deadline, $0.raft.deadline) } ?? moment.monotonic + 60_000
        wakeAt = min(links.nextWake, deadline, tellTimeAt, heartbeatsDueAt, disks?.commitAt ?? .never)
        calls.append(.wake(at: wakeAt))
    }

    private mutating func handleEvent(
        _ event: ProcessEvent<Configuration>, at moment: Moment, calls: inout [SystemCall]
    )
        throws
    {
        let now = moment.monotonic
        let heard = links.handle(event, at: now, calls: &calls)
        switch event {
        case .started: try start(at: moment, calls: &calls)
        case .timer: if replica?.raft.deadline ?? .never <= now { replica?.raft.tick(at: now) }
        case .persisted(0): try persisted(at: moment, calls: &calls)
        case .persisted(let token):
            guard try disks?.persisted(JobDisks.Write(rawValue: token)!, at: now) == true else { break }
            replica?.noteCommit()
            if try copy!.status().applied.rawValue % 16 == 0, !isDiverged { try noteState() }
        case .reload(let configuration):
            self.configuration = configuration
            disks?.configuration = configuration
            adoptTarget(at: now)
        case .terminate:
            (replica, disks) = (nil, nil)
            calls.append(.exit)
        case .asked(let bytes): try ask(UInt64(littleEndian: bytes), Array(bytes[8...]), at: moment)
        default: break
        }
        for news in heard { try note(news, at: moment, calls: &calls) }
    }

    // MARK: The file

    private mutating func start(at moment: Moment, calls: inout [SystemCall]) throws {
        guard found["life"] != nil else {
            wait = .identity
            return calls.append(.persist(0, name: "life", own.uid.low.littleEndianBytes))
        }
        guard let record = found["file"], !record.isEmpty else { return }
        // Now and then the first machine finds its file damaged. It is the same member, without log and votes.
        guard own.id.text != "n1" || !configuration.mayLoseFile || !random.happens(permille: 100) else {
            wait = .loss
            return calls.append(.persist(0, name: "file", []))
        }
        file = UInt64(littleEndian: record)
        let tampering = mutant == .letTimeGoBack ? "UPDATE meta SET time = 0" : ""
        copy = try files.open(file, lastSync: UInt64(littleEndian: Array(record[8...])), tampering: tampering)
        do { try copy!.replay(found["ring"] ?? [], JobDisks.limits) } catch { return news.append(.damaged("\(error)")) }
        try begin(at: moment)
    }

    private mutating func begin(at moment: Moment) throws {
        let now = moment.monotonic
        var settings = JobStoreSettings()
        // Another one on each machine: only the leader's may count.
        settings.retention = JobRetention(count: 5 + Int(own.uid.low % 10), age: 20_000)
        if mutant == .endLeasesAtOnce { settings.leaseGrace = 0 }
        var limits = RaftProcess.settings
        limits.absenceMax = 5_000
        let raft = RaftCore(
            own: own, logID: 1, stored: try copy!.storedRaftState(), settings: limits, seed: random.next(),
            termMin: Term(rawValue: (mutant == .repeatTerms ? 0 : moment.wall).milliseconds), at: now)
        replica = JobReplica(raft, try copy!.status(), settings)
        disks = JobDisks(copy!, file: file, redoLog: found["ring"], configuration, seed: random.next())
        adoptTarget(at: now)
        try noteState()
    }

    private mutating func sync(_ wait: Wait, calls: inout [SystemCall]) {
        self.wait = wait
        calls.append(.persist(0, name: "file", files.beginSync(of: file)))
    }

    private mutating func persisted(at moment: Moment, calls: inout [SystemCall]) throws {
        try files.endSync(of: file)
        switch wait.take()! {
        case .identity where configuration.isFounder:
            copy = try JobDatabase(try Database(nil), JobFiles.partition)
            try copy!.found(1, as: own)
            file = files.add(copy!)
            sync(.install(from: nil), calls: &calls)
        case .identity, .loss: break
        case .install(let leader):
            try begin(at: moment)
            if let leader { links.send(.copy(.ack(transfer: 0, .installed)), to: leader, calls: &calls) }
        }
    }

    private mutating func noteState() throws {
        let status = try copy!.status()
        news.append(
            .reached(
                try copy!.storedRaftState().log.position(at: status.applied), time: status.time,
                digest: try copy!.digest())
        )
    }

    // MARK: Other nodes

    var peers: [RaftMember] { links.peers }

    var isMeantToHaveCopy: Bool { configuration.copies.contains { own.id.text == "n\($0 + 1)" } }

    /// The member with the longest log. Nil: most of its voters have lost their files.
    static func survivor(of processes: [JobProcess]) -> RaftCore? {
        let cores = processes.compactMap { $0.replica?.raft }
        let latest = cores.max { $0.log.last < $1.log.last }
        return latest?.members.hasQuorum(cores.map(\.own).contains) == true ? latest : nil
    }

    mutating func send(_ message: RaftLinks.Message, to member: RaftMember, calls: inout [SystemCall]) {
        if member == own {
            news.append(.heard(message, from: own))
        } else {
            links.send(message, to: member, calls: &calls)
        }
    }

    private mutating func adoptTarget(at now: MonotonicTime) {
        replica?.raft.adopt(configuration.target(linked: links.peers), at: now)
    }

    /// One node in eight neither sends nor takes coalesced heartbeats: its leaders must then not quiesce.
    private var knowsCoalescedHeartbeats: Bool { own.uid.low % 8 != 0 }

    /// Loses some of them.
    private mutating func coalescedHeartbeat(at now: MonotonicTime, calls: inout [SystemCall]) {
        guard heartbeatsDueAt <= now else { return }
        heartbeatsDueAt = now + CoalescedHeartbeat.interval
        guard knowsCoalescedHeartbeats, let (heartbeat, members) = replica?.raft.coalescedHeartbeat(at: now) else {
            return
        }
        for member in members where !random.happens(permille: 20) {
            links.send(.coalescedHeartbeat(heartbeat), to: member, calls: &calls)
        }
    }

    private mutating func compareClocks(at moment: Moment, calls: inout [SystemCall]) {
        if tellTimeAt <= moment.monotonic {
            tellTimeAt = moment.monotonic + 1_000
            for peer in links.peers { links.send(.clock(moment.wall), to: peer, calls: &calls) }
        }
        clock.compare(with: Array(clockOrigins.values), nodes: configuration.machines, at: moment)
        let trusted = mutant == .leadByOwnClock ? .machine : clock
        replica?.clock = trusted
        // The upgrade is finished in mid-run, and each node learns of that at another moment.
        if replica?.status.applied.rawValue ?? 0 > own.uid.low % 200 {
            replica?.settings.readableVersion = .latest
        }
        if mutant == .repeatTerms { replica?.raft.termMin = .zero }
    }

    /// The mutant takes whatever lies within its committed entries for what it has.
    private func tampered(_ message: RaftMessage) -> RaftMessage {
        guard mutant == .acknowledgeUnheld, let raft = replica?.raft, case .appendEntries(let append) = message.body,
            append.previous.index <= raft.committed
        else { return message }
        let rest = AppendEntries(
            number: append.number, previous: raft.log.position(at: raft.committed),
            entries: append.entries.filter { $0.index > raft.committed }, committed: append.committed,
            released: append.released)
        return RaftMessage(logID: message.logID, term: message.term, .appendEntries(rest))
    }

    private mutating func note(_ news: RaftLinks.News, at moment: Moment, calls: inout [SystemCall]) throws {
        let now = moment.monotonic
        switch news {
        case .up(let peer):
            links.send(.clock(moment.wall), to: peer, calls: &calls)
            adoptTarget(at: now)
        case .message(.clock(let wall), let peer):
            clockOrigins[peer.id] = Int64(wall.milliseconds) - Int64(now.milliseconds)
        case .message(.coalescedHeartbeat(let heartbeat), let peer):
            if knowsCoalescedHeartbeats { replica?.raft.receive(heartbeat, from: peer, at: now) }
        case .down(let peer, let isReset):
            clockOrigins[peer.id] = nil
            replica?.raft.linkLost(to: peer, isReset: isReset, at: now)
            replica?.raft.snapshotEnded(for: peer, at: nil, at: now)
            adoptTarget(at: now)
        case .message(.copy(.raft(let message)), let peer):
            let message = tampered(message)
            replica?.raft.receive(message, from: peer, at: now)
            guard copy == nil, wait == nil, case .appendEntries = message.body else { return }
            links.send(.copy(.noCopy(logID: 1)), to: peer, calls: &calls)
        case .message(.copy(.ack(_, let ack)), let peer):
            let index = sentSnapshots[peer]
            replica?.raft.snapshotEnded(for: peer, at: ack == .installed ? index : nil, at: now)
        case .message(.copy(.part(let part)), let peer):
            if let refusal = wait == nil && disks?.isQuiet != false && !isDiverged
                ? part.refusal(by: own, replica?.raft) : .declined
            {
                return links.send(.copy(.ack(transfer: 0, refusal)), to: peer, calls: &calls)
            }
            (file, copy) = (part.transfer, try files.open(part.transfer))
            try copy!.adoptSnapshot(hardState: part.hardState(from: peer, replica?.raft))
            (replica, disks, snapshots) = (nil, nil, [])
            unpark()
            self.news.append(.reset)
            sync(.install(from: peer), calls: &calls)
        case .message(.copy(let message), let peer): replica?.receive(message, from: peer, at: now)
        case .message(let message, let peer): self.news.append(.heard(message, from: peer))
        }
    }

    private mutating func sendSnapshot(to member: RaftMember, at now: MonotonicTime, calls: inout [SystemCall]) throws {
        guard replica!.raft.isRecentlyActive(member), links.peers.contains(member) else {
            return replica!.raft.snapshotEnded(for: member, at: nil, at: now)
        }
        var part = SnapshotPart()
        part.transfer = try files.snapshot(of: copy!, without: mutant == .snapshotWithoutKeys ? "keys" : nil)
        let stored = try copy!.storedRaftState()
        (part.last, part.members) = (stored.log.position(at: stored.applied), stored.members[0].members)
        (part.term, sentSnapshots[member]) = (replica!.raft.hardState.term, stored.applied)
        links.send(.copy(.part(part)), to: member, calls: &calls)
    }

    // MARK: Clients

    /// A client sends a ticket, followed by these bytes or by those of a `JobEntry`, which never begin with zero.
    static func bytes(of query: JobQuery) -> [UInt8] { [0] + query.bytes }

    private mutating func ask(_ ticket: UInt64, _ bytes: [UInt8], at moment: Moment) throws {
        guard replica?.isDiskHung == false else { return news.append(.answered(ticket, nil)) }
        guard bytes[0] != 0 else {
            return replica!.submitQuery(
                ticket, try JobQuery(reading: bytes.span.extracting(droppingFirst: 1)), at: moment)
        }
        var entry = try JobEntry(reading: bytes.span)
        if mutant == .appendPastClaim { replica!.shortcut.barrier = .zero }
        if mutant == .forgetRequestIDs { entry.id = nil }
        if mutant == .takeOldToken, case .settle(var all) = entry.command {
            let select = try copy!.database.prepare("SELECT token FROM jobs WHERE id = ?").bind(all[0].id.rawValue)
            all[0].token = JobToken(rawValue: try select.first { $0.uint(0) } ?? 0)
            entry.command = .settle(all)
        }
        if case .lease(let request) = entry.command, request.queues == [JobWatch.awaitedQueue] {
            unpark()
            waiters.enter(
                ticket, LeaseWaiters.Waiter(queues: request.queues, max: request.max, since: moment.monotonic))
            parked = (ticket, entry, true)
        }
        replica!.submit(ticket, entry.command, id: entry.id, at: moment)
    }

    private mutating func unpark() {
        if let lease = parked.take() { waiters.leave(lease.ticket) }
    }

    /// Passes answers on, but a waiting worker is never told that there are no jobs. True: there is new work.
    private mutating func answer(_ work: JobReplica.Work, at moment: Moment) -> Bool {
        var isWoken = false
        for (ticket, answer) in work.answers {
            if ticket == parked?.ticket, answer == .leased([]) {
                parked?.isLooking = false
                isWoken = waiters.wait(ticket)
            } else {
                if ticket == parked?.ticket { unpark() }
                news.append(.answered(ticket, answer))
            }
        }
        guard let (ticket, entry, isLooking) = parked else { return false }
        if !waiters.wake(work.ready).isEmpty || isWoken {
            parked?.isLooking = true
            replica!.submit(ticket, entry.command, id: entry.id, at: moment)
            return true
        }
        if !isLooking && replica!.raft.role != .leader || replica!.isDiskHung {
            unpark()
            if mutant != .dropParkedLeases { news.append(.answered(ticket, nil)) }
        }
        return false
    }

    // MARK: Work

    private mutating func work(at moment: Moment, calls: inout [SystemCall]) throws {
        _ = passResults(at: moment)
        while let work = replica?.takeWork(at: moment) {
            do { try replica?.checkInvariants() } catch { news.append(.broken(error)) }
            watch(work, at: moment.monotonic)
            guard !work.isDiverged else {
                (replica, snapshots, isDiverged) = (nil, [], true)
                unpark()
                news += [.diverged, .reset]
                break
            }
            for (member, message) in work.messages { links.send(.copy(message), to: member, calls: &calls) }
            disks!.redo.addTasks(work.tasks, isAwaited: work.isAwaited)
            snapshots += work.snapshots
            try driveDisks(at: moment.monotonic, calls: &calls)
            let isWoken = answer(work, at: moment)
            guard passResults(at: moment) || isWoken else { return }
        }
        guard isDiverged else { return }
        try disks!.drive(at: moment.monotonic, calls: &calls)
        guard disks!.isQuiet else { return }
        (copy, disks, isDiverged, wait) = (nil, nil, false, .loss)
        calls.append(.persist(0, name: "file", []))
    }

    /// Snapshots and backups wait until the file has no redo checkpoint. Nobody reads these backups: only their freeze
    /// matters.
    private mutating func driveDisks(at now: MonotonicTime, calls: inout [SystemCall]) throws {
        let isRead = !snapshots.isEmpty || backUpAt <= now
        disks!.redo.isFrozen = isRead && mutant != .batchWhileFrozen
        replica!.hasRedoLog = disks!.redo.isArmed || mutant == .shortcutWithoutRing
        try disks!.drive(at: now, calls: &calls)
        guard isRead, disks!.isIdle else { return }
        if copy!.storedCheckpoint != nil { try copy!.stage(redoCheckpoint: nil) }
        try copy!.commit()
        while let member = snapshots.popLast() { try sendSnapshot(to: member, at: now, calls: &calls) }
        backUpAt = now + .random(in: 5_000...60_000, using: &random)
    }

    /// Returns whether the replica has learned anything.
    private mutating func passResults(at moment: Moment) -> Bool {
        guard replica != nil else { return false }
        let synced = disks!.redo.takeSynced()
        var isNews = synced != nil
        if let synced { replica!.synced(write: synced, at: moment.monotonic) }
        while let results = disks!.redo.nextResults() {
            news += results.answers.map { .applied($0.position, $0.answer) }
            replica!.handleResults(results, at: moment)
            isNews = true
        }
        return isNews
    }

    private mutating func watch(_ work: JobReplica.Work, at now: MonotonicTime) {
        news += work.faults.map { .fault($0) }
        guard replica!.raft.role == .leader else { return }
        if led?.term != replica!.raft.hardState.term {
            led = (replica!.raft.hardState.term, now)
            news.append(.leads(replica!.raft.hardState.term))
        }
        for case .write(let write) in work.tasks {
            for entry in write.entries {
                guard case .command(let bytes) = entry.content else { continue }
                if (try? JobRewind(reading: bytes.span)) != nil { news.append(.rewinds(entry.index)) }
                if (try? JobTick(reading: bytes.span))?.leasesMayEnd == true {
                    news.append(.endsLeases(after: now.since(led!.since)))
                }
            }
        }
    }
}
