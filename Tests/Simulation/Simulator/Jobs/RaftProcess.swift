package import Cluster
import JobEngine
package import Raft
import Reactor
import TestSupport

/// A node with one group: the shipping `RaftCore`, on a journal in place of SQLite.
package struct RaftProcess: SimulatedProcess {
    package struct Configuration: Sendable {
        package var machines: Int
        /// Those that should have copies. The first should lead.
        package var copies: [Int]
        /// This machine begins the group if its disk is empty. Only before there is one.
        package var isFounder = false
        package var mutant: Mutant?
        /// For a `JobProcess`.
        let files = JobFiles()
        var mayLoseFile = true
        /// For a `DurableProcess`.
        var database = DatabaseID.durableZero
        /// A copy without other members and without a redo log sometimes refuses all commands.
        var mayFillDisk = false
        /// The bandwidth for entries to the last machine. Nil for no limit.
        var bytesPerSecondToLast: UInt64?
        /// Set for a `RaftProcess` that exchanges reports, and takes its terms from the wall clock.
        var reports: ReportExchange.Configuration?

        func target(linked: [RaftMember]) -> RaftTarget {
            let nodes = copies.map { NodeID("n\($0 + 1)")! }
            let uids = Dictionary(linked.map { ($0.id, $0.uid) }) { first, _ in first }
            return RaftTarget(nodes: nodes, leader: nodes[0], uids: uids)
        }
    }

    /// Events for the invariants and the clients.
    package enum News: Sendable {
        case started(RaftMachine, RaftHardState)
        /// It has told a candidate that it has its vote.
        case votes(RaftHardState)
        /// Its log has reached this term.
        case holds(Term)
        case leads(Term)
        /// It leads, and has just written other members into its log.
        case changes(RaftMembers)
        /// The machine after an entry.
        case applied(RaftMachine)
        case acknowledged(UInt64, LogPosition)
        case refused(UInt64)
        /// The read was answered from a machine that had applied this much.
        case read(UInt64, LogIndex)
        case fault(RaftFault)
    }

    package let own: RaftMember
    package private(set) var core: RaftCore?
    package private(set) var store = RaftStore()
    package var news: [News] = []
    private var configuration: Configuration
    private var links: RaftLinks
    private(set) var narrowLink: NarrowLink?
    private var exchange: ReportExchange?
    private let termMin: Term
    private var random: SeededRandom
    private let logID: UInt64 = 1
    /// The journal in use; the file `log` names it.
    private var journal: UInt8
    private let isNewborn: Bool
    private var lastToken: UInt64 = 0
    private var waits: [UInt64: Wait] = [:]
    /// Commands in the log that a client waits for, by index.
    private var waiting: [LogIndex: (number: UInt64, term: Term)] = [:]
    private var reads: [(ticket: UInt64, number: UInt64)] = []
    /// Reads that were confirmed, and what they wait for.
    private var confirmed: [(number: UInt64, index: LogIndex)] = []
    private var compactAt: MonotonicTime = 0
    private var isLeaving = false
    private var toldMembers = RaftMembers.none

    /// Records that wait for the one write that is under way, to share the next.
    private var queue = Batch()
    private var isWriting = false

    private struct Batch {
        var bytes: [UInt8] = []
        /// The last `RaftWrite` among them.
        var write: UInt64?
        /// Machines that they have made; nobody hears of them before the disk has them.
        var applied: [RaftMachine] = []
    }

    private enum Wait {
        case identity
        case batch(Batch)
        /// A snapshot has its journal; then the file `log` may name that.
        case snapshot(from: RaftMember)
        case install(from: RaftMember)
    }

    package init(_ start: ProcessStart<Configuration>) {
        configuration = start.configuration
        random = start.random
        let id = NodeID("n\(start.machine + 1)")!
        let mutant = configuration.mutant
        var life = start.files["life"].map { NodeUID(high: 0, low: UInt64(littleEndian: $0)) }
        isNewborn = life == nil
        if life == nil {
            life = NodeUID(high: 0, low: mutant == .keepIdentity ? UInt64(start.machine) : random.next())
        }
        own = RaftMember(id: id, uid: life!)
        links = RaftLinks(machine: start.machine, of: configuration.machines, own: own, at: start.moment.monotonic)
        narrowLink = configuration.bytesPerSecondToLast.map(NarrowLink.init)
        exchange = configuration.reports.map { [own] in ReportExchange($0, own: own, at: start.moment.monotonic) }
        termMin = exchange == nil ? .zero : Term(rawValue: start.moment.wall.milliseconds)
        journal = start.files["log"]?[0] ?? 0
        var applied: [RaftMachine] = []
        if var found = RaftStore(replaying: start.files["journal-\(journal)"] ?? [], applied: &applied) {
            // The last write may have reached the disk just before the crash, and nobody has heard of it.
            news = applied.map { .applied($0) }
            if mutant == .forgetVote { found.forgetVote() }
            if mutant == .cutLogEarly { found.cut() }
            store = found
        }
    }

    package mutating func handle(
        _ event: ProcessEvent<Configuration>, at moment: Moment, calls: inout [SystemCall]
    ) {
        let now = moment.monotonic
        note(links.handle(event, at: now, calls: &calls), at: now, calls: &calls)
        switch event {
        case .started: start(at: now, calls: &calls)
        case .timer: if let core, core.deadline <= now { self.core!.tick(at: now) }
        case .persisted(let token): persisted(token, at: now, calls: &calls)
        case .reload(let configuration):
            self.configuration = configuration
            if let reports = configuration.reports { exchange?.configuration = reports }
            if configuration.mutant == .twoChangesAtOnce { jumpToTarget(at: now) }
            adoptTarget(at: now)
        case .terminate:
            isLeaving = true
            _ = core?.handOver(at: now)
        case .asked(let bytes): ask(bytes, at: now)
        default: break
        }
        work(at: now, calls: &calls)
        let wasHeldBack = isHeldBack
        if let report = exchange?.reconcile(core, linked: links.peers, at: now) {
            for peer in links.peers { links.send(.report(report), to: peer, calls: &calls) }
        }
        if isHeldBack != wasHeldBack { adoptTarget(at: now) }
        while let envelope = narrowLink?.dequeue(at: now) {
            links.send(.raft(envelope.message), to: envelope.to, calls: &calls)
        }
        if isLeaving, core?.role != .leader { calls.append(.exit) }
        let due = min(core?.deadline ?? .never, narrowLink?.nextDue ?? .never, exchange?.reportAt ?? .never)
        calls.append(.wake(at: min(links.nextWake, due, now + 60_000)))
    }

    var hasGivenWay: Bool { exchange?.stance == .givesWay }

    private var isHeldBack: Bool { exchange.map { $0.stance != .serves } ?? false }

    // MARK: Starting

    private mutating func start(at now: MonotonicTime, calls: inout [SystemCall]) {
        guard isNewborn else { return begin(at: now) }
        let token = wait(.identity)
        calls.append(.persist(token, name: "life", own.uid.low.littleEndianBytes))
    }

    private mutating func begin(at now: MonotonicTime) {
        news.append(.started(store.machine, store.hardState))
        var settings = Self.settings
        if configuration.mutant == .resendWholeWindow {
            (settings.inflightBytesMin, settings.resendAfterMax) = (settings.inflightBytesMax, settings.resendAfter)
        }
        core = RaftCore(
            own: own, logID: logID, stored: store.stored, settings: settings, seed: random.next(), termMin: termMin,
            at: now)
        exchange?.noteOpened(with: core!.members)
        adoptTarget(at: now)
    }

    /// Small, so that a run meets every limit.
    static let settings: RaftSettings = {
        var settings = RaftSettings()
        (settings.messageMax, settings.inflightBytesMax, settings.recentMax) = (2_000, 8_000, 4_000)
        (settings.inflightBytesMin, settings.uncommittedMax) = (500, 32_000)
        return settings
    }()

    /// As in `QueuePartition`, a copy that is held back changes no members.
    private mutating func adoptTarget(at now: MonotonicTime) {
        let target = isHeldBack ? nil : configuration.target(linked: links.peers)
        core?.adopt(target, at: now)
    }

    // MARK: Links

    private mutating func note(_ news: [RaftLinks.News], at now: MonotonicTime, calls: inout [SystemCall]) {
        for news in news {
            switch news {
            case .up(let peer):
                exchange?.receive(nil, from: peer)
                adoptTarget(at: now)
            case .down(let peer, let isReset):
                exchange?.receive(nil, from: peer)
                core?.linkLost(to: peer, isReset: isReset, at: now)
                core?.snapshotEnded(for: peer, at: nil, at: now)
                adoptTarget(at: now)
            case .message(.report(let report), let peer): exchange?.receive(report, from: peer)
            case .message(.raft(let message), let peer):
                if case .appendEntries = message.body, !admit(peer, in: message.term, at: now) { continue }
                if !isHeldBack, !isDeaf(to: message) { core?.receive(message, from: peer, at: now) }
            case .message(.snapshot(let machine), let peer):
                installSnapshot(machine, from: peer, at: now, calls: &calls)
            case .message(.installed(let index), let peer): core?.snapshotEnded(for: peer, at: index, at: now)
            case .message: preconditionFailure("a message of another kind of run")
            }
        }
    }

    private mutating func admit(_ leader: RaftMember, in term: Term, at now: MonotonicTime) -> Bool {
        guard let exchange else { return true }
        return !isHeldBack && exchange.admit(leader, in: term, to: &core, linked: links.peers, at: now)
    }

    private func isDeaf(to message: RaftMessage) -> Bool {
        guard configuration.mutant == .refuseAsLearner, case .requestVote = message.body else { return false }
        return core?.members.voters.contains(own) != true
    }

    // MARK: Snapshots

    /// The copy gets a journal of its own, with this node's hard state; then the file `log` names it
    /// (job rule: snapshots).
    private mutating func installSnapshot(
        _ machine: RaftMachine, from peer: RaftMember, at now: MonotonicTime, calls: inout [SystemCall]
    ) {
        // The leader waits for an answer, also from a node that is busy with its disk.
        guard admit(peer, in: machine.last.term, at: now), let core else {
            return links.send(.installed(nil), to: peer, calls: &calls)
        }
        guard core.needs(snapshotAt: machine.last) else {
            return links.send(.installed(core.committed), to: peer, calls: &calls)
        }
        store = RaftStore(machine, hardState: core.hardState)
        queue = Batch()
        // Any hard state saved meanwhile would be in the old journal.
        self.core = nil
        (waiting, reads, confirmed) = ([:], [], [])
        journal += 1
        let record = RaftRecord.machine(machine, store.hardState).bytes
        calls.append(.persist(wait(.snapshot(from: peer)), name: "journal-\(journal)", record))
    }

    // MARK: Clients

    private mutating func ask(_ bytes: [UInt8], at now: MonotonicTime) {
        let number = UInt64(littleEndian: bytes)
        guard core != nil, !isHeldBack else { return news.append(.refused(number)) }
        // A command has a payload, a read has none.
        guard bytes.count > 8 else {
            if configuration.mutant == .readAtOnce, core!.role == .leader {
                return news.append(.read(number, store.machine.last.index))
            }
            guard let ticket = core!.read(at: now) else { return news.append(.refused(number)) }
            return reads.append((ticket, number))
        }
        guard case .accepted(let position) = core!.propose(bytes, at: now) else { return news.append(.refused(number)) }
        waiting[position.index] = (number, position.term)
    }

    // MARK: Work

    private mutating func wait(_ wait: Wait) -> UInt64 {
        lastToken += 1
        waits[lastToken] = wait
        return lastToken
    }

    private mutating func persisted(_ token: UInt64, at now: MonotonicTime, calls: inout [SystemCall]) {
        switch waits.removeValue(forKey: token)! {
        case .identity:
            if configuration.isFounder {
                store = RaftStore(RaftMachine(members: RaftMembers(voters: [own])))
                let record = RaftRecord.machine(store.machine, RaftHardState()).bytes
                queue.bytes += record
            }
            begin(at: now)
        case .batch(let batch):
            isWriting = false
            if let number = batch.write, configuration.mutant != .answerBeforeSync {
                core?.handleWriteSynced(number, at: now)
            }
            note(batch.applied)
        case .snapshot(let peer): calls.append(.persist(wait(.install(from: peer)), name: "log", [journal]))
        case .install(let peer):
            begin(at: now)
            links.send(.installed(store.machine.last.index), to: peer, calls: &calls)
        }
    }

    private mutating func work(at now: MonotonicTime, calls: inout [SystemCall]) {
        guard core != nil else { return }
        compactIfLong(at: now)
        while true {
            let work = core!.takeWork()
            for envelope in work.messages { send(envelope, at: now, calls: &calls) }
            if let write = work.write { perform(write, at: now) }
            if let committed = work.committed { apply(through: committed) }
            if let softState = work.softState { note(softState) }
            if core!.role == .leader, core!.members != toldMembers {
                toldMembers = core!.members
                news.append(.changes(toldMembers))
            }
            if let confirmation = work.reads { note(confirmation) }
            for fault in work.faults { news.append(.fault(fault)) }
            for fetch in work.fetches { core!.fetched(store.read(fetch), for: fetch.member, at: now) }
            for member in work.snapshots {
                // A sole voter's machine is ahead of its disk during a write; real snapshots come from the disk.
                guard links.peers.contains(member), store.machine.last.index <= core!.committed else {
                    core!.snapshotEnded(for: member, at: nil, at: now)
                    continue
                }
                links.send(.snapshot(store.machine), to: member, calls: &calls)
            }
            guard !work.fetches.isEmpty || configuration.mutant == .answerBeforeSync && work.write != nil else { break }
        }
        if configuration.mutant == .countOldTerms { applyWhatMostHave() }
        answerReads()
        flush(calls: &calls)
    }

    private mutating func send(_ envelope: RaftEnvelope, at now: MonotonicTime, calls: inout [SystemCall]) {
        guard exchange?.maySend(to: envelope.to) != false else {
            return core!.linkLost(to: envelope.to, isReset: false, at: now)
        }
        if case .requestVoteResponse(let vote) = envelope.message.body, vote.isGranted, !vote.isPreVote {
            news.append(.votes(RaftHardState(term: envelope.message.term, vote: envelope.to)))
        }
        if envelope.to.id.text == "n\(configuration.machines)", narrowLink?.enqueue(envelope, at: now) == true {
            return
        }
        links.send(.raft(envelope.message), to: envelope.to, calls: &calls)
    }

    private mutating func flush(calls: inout [SystemCall]) {
        guard !isWriting, !queue.bytes.isEmpty else { return }
        isWriting = true
        calls.append(.append(wait(.batch(queue)), name: "journal-\(journal)", queue.bytes))
        queue = Batch()
    }

    private mutating func perform(_ write: RaftWrite, at now: MonotonicTime) {
        if let term = write.entries.last?.term, term > store.last.term { news.append(.holds(term)) }
        let applied = store.perform(write)
        queue.write = write.number
        queue.bytes += RaftRecord.write(write).bytes
        if configuration.mutant == .answerBeforeSync {
            core!.handleWriteSynced(write.number, at: now)
            note(applied)
        } else {
            queue.applied += applied
        }
    }

    private mutating func apply(through index: LogIndex) {
        let applied = store.apply(through: index)
        guard !applied.isEmpty else { return }
        queue.bytes += RaftRecord.apply(index).bytes
        // Others have these entries on their disks.
        note(applied)
    }

    private mutating func note(_ applied: [RaftMachine]) {
        for machine in applied {
            news.append(.applied(machine))
            guard let (number, term) = waiting.removeValue(forKey: machine.last.index) else { continue }
            news.append(term == machine.last.term ? .acknowledged(number, machine.last) : .refused(number))
        }
    }

    private mutating func note(_ softState: RaftSoftState) {
        if softState.role == .leader { news.append(.leads(softState.term)) }
        // Tickets of another term are void.
        news += (reads.map(\.number) + confirmed.map(\.number)).map { .refused($0) }
        (reads, confirmed) = ([], [])
    }

    private mutating func note(_ confirmation: RaftReads) {
        confirmed += reads.prefix { $0.ticket <= confirmation.through }.map { ($0.number, confirmation.index) }
        reads.removeAll { $0.ticket <= confirmation.through }
    }

    private mutating func answerReads() {
        let index = store.machine.last.index
        news += confirmed.filter { $0.index <= index }.map { .read($0.number, index) }
        confirmed.removeAll { $0.index <= index }
    }

    private mutating func compactIfLong(at now: MonotonicTime) {
        guard compactAt <= now else { return }
        compactAt = now + 1_000
        // A member that is away for long gets a snapshot.
        let index = store.entries.count > 200 ? store.machine.last.index : core!.releasable
        guard index > store.base.index else { return }
        store.compact(through: index)
        core!.compacted(through: store.base.index, at: now)
        queue.bytes += RaftRecord.compact(index).bytes
    }

    /// The core can't be talked into this bug, so the entry is put into its log, and it starts over from there.
    private mutating func jumpToTarget(at now: MonotonicTime) {
        guard let core, core.role == .leader, !isWriting else { return }
        let nodes = configuration.target(linked: []).nodes
        let voters = Set(links.peers + [own]).filter { nodes.contains($0.id) }
        guard voters.count == 3, voters.symmetricDifference(core.members.voters).count > 1 else { return }
        var write = RaftWrite(number: 0, committed: .zero)
        let members = RaftMembers(voters: Array(voters))
        write.entries = [RaftEntry(index: core.log.lastIndex.next, term: core.hardState.term, .members(members))]
        _ = store.perform(write)
        queue.bytes += RaftRecord.write(write).bytes
        begin(at: now)
    }

    /// Figure 8 of the paper, as a bug.
    private mutating func applyWhatMostHave() {
        guard let core, core.role == .leader else { return }
        let matches = Dictionary(uniqueKeysWithValues: core.followers.map { ($0.member, $0.match) })
        let reached = core.members.reachedByQuorum { $0 == own ? core.log.lastIndex : matches[$0] ?? .zero }
        if let reached { apply(through: reached) }
    }
}

extension RaftStore {
    fileprivate mutating func forgetVote() {
        var write = RaftWrite(number: 0, committed: .zero)
        write.hardState = RaftHardState(term: hardState.term)
        _ = perform(write)
    }

    /// Discards the log, including the entries that have not been applied.
    fileprivate mutating func cut() { self = RaftStore(machine, hardState: hardState) }
}

extension UInt64 {
    var littleEndianBytes: [UInt8] {
        var writer = WireWriter()
        writer.append(self)
        return writer.bytes
    }

    /// Decodes the first eight bytes.
    init(littleEndian bytes: [UInt8]) {
        self = bytes.prefix(8).reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }
}
