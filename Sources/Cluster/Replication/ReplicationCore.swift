package import Cluster

/// What concerns all partitions of a node: what it knows of the others, whose records are in force, and whether it may
/// trust either. Its replicas may live on several loops; whoever drives it hands them what it says.
///
/// - **Views**: what a node knows of the others is made once, here, for all replicas.
/// - **Records**: all that members tell comes together in one `RecordTable`; what wins there is shown to the replica,
///   and told to the members that are linked. What a lost link has swallowed is found by comparing hashes: with a
///   member whose link has come up, with all when one comes or goes (who lives decides which record wins, so all of
///   them are shown to the replicas again then), and every now and then.
/// - **Tags**: when they were invalidated is compared on the same occasions.
/// - **Trust**: one `StallGate`. A node that others refuse trusts nothing until one of them takes it: what it served
///   alone would take the place of what all others hold.
package struct ReplicationCore: Sendable {
    package enum Directive: Sendable {
        /// For every replica.
        case view(ReplicationView)
        /// The records of these partitions in `table`, for their replicas.
        case show([PartitionID])
        /// For every replica: what it knows may be old.
        case mistrust
        /// For every replica: no longer.
        case trust
        case send(PeerMessage)
        /// The tag stamps of this node and that one are to be compared; `readTags` when they are.
        case readTags(of: NodeID)
    }

    private let own: CopyID
    private let settings: ReplicationSettings
    private var moment: Moment
    private var now: UInt64 { moment.monotonic }
    private var watch: StallWatch

    /// Nil: the cluster was not seen yet.
    package private(set) var view: ReplicationView?
    private var snapshot: ClusterSnapshot?
    private var suspectSince: [NodeID: UInt64] = [:]
    private var isLeaving = false
    private var isStopping = false
    /// Members that are being drained, each in that start of it.
    private var leaving: Set<CopyID> = []
    /// The links on which hashes were sent.
    private var greeted: [NodeID: UInt64] = [:]

    package private(set) var table = RecordTable()
    private var nextHashesAt: UInt64

    private var gate: StallGate
    private var asked: [NodeID: Question] = [:]
    /// What peers have answered whose tag stamps are still being read.
    private var answers: [NodeID: Answer] = [:]

    /// Of this round.
    private struct Question {
        let link: UInt64
        /// Milliseconds since 1970.
        let askedAt: UInt64
    }

    private struct Answer {
        let round: UInt64
        let isSound: Bool
        let difference: StallGate.ClockDifference
    }

    private var outbox: [Directive] = []

    package init(own: CopyID, settings: ReplicationSettings, at moment: Moment) {
        self.own = own
        self.settings = settings
        self.moment = moment
        watch = StallWatch(at: moment)
        gate = StallGate(now: moment.monotonic, settings: settings)
        nextHashesAt = moment.monotonic + settings.compareInterval
    }

    /// This node trusts what it knows.
    package var isTrusted: Bool { gate.isOpen }

    /// When `tick` has something to do, monotonic milliseconds.
    package var nextDeadline: UInt64 {
        let opensAt = view?.isRefused ?? false ? nil : gate.deadline
        return min(nextHashesAt, opensAt ?? .max)
    }

    private mutating func take() -> [Directive] {
        defer { outbox = [] }
        return outbox
    }
}

// MARK: - Time

extension ReplicationCore {
    /// Before anything else, whatever has come: the loop may have stood still (Cache rule 11).
    package mutating func look(at moment: Moment) -> [Directive] {
        let idle = watch.idle(at: moment)
        self.moment = moment
        guard idle > StallGate.stallMax else { return [] }
        outbox.append(.mistrust)
        beginRound()
        return take()
    }

    /// Another of the node's loops has stood still, and its replicas know it.
    package mutating func loopStalled() -> [Directive] {
        beginRound()
        return take()
    }

    package mutating func tick() -> [Directive] {
        // Until its clock is right.
        if gate.isAstray, gate.isOverdue(now: now) { beginRound() }
        openGate()
        guard now >= nextHashesAt, let view else { return take() }
        nextHashesAt = now + settings.compareInterval
        compare(with: view.linked)
        return take()
    }
}

// MARK: - Views

extension ReplicationCore {
    /// Members, links, roster, placement or conditions have changed.
    package mutating func adopt(_ snapshot: ClusterSnapshot) -> [Directive] {
        self.snapshot = snapshot
        changeView()
        return take()
    }

    /// This node is being drained: it is to hold what it must and to own nothing. Or it is so no longer.
    package mutating func setLeaving(_ isLeaving: Bool) -> [Directive] {
        guard self.isLeaving != isLeaving else { return [] }
        self.isLeaving = isLeaving
        changeView()
        for id in view?.linked ?? [] { tell(.leaving(isLeaving), to: id) }
        return take()
    }

    /// The process is about to end: the node leaves, but keeps its copies (Cache rule 34). A node that was drained or
    /// removed before still drops them. Peers hear only that it leaves.
    package mutating func beginStopping() -> [Directive] {
        guard !isLeaving else { return [] }
        isStopping = true
        return setLeaving(true)
    }

    private mutating func changeView() {
        guard let snapshot else { return }
        leaving = leaving.filter { copy in snapshot[copy.node]?.identity?.boot == copy.boot }
        let new = ReplicationView(
            snapshot, suspectSince: suspectSince, leaving: Set(leaving.map(\.node)), isLeaving: isLeaving,
            isStopping: isStopping, now: now)
        suspectSince = Dictionary(
            uniqueKeysWithValues: new.peers.compactMap { peer in peer.suspectSince.map { (peer.id, $0) } })
        guard new != view else { return openGate() }
        let before = view
        view = new
        outbox.append(.view(new))
        greet(new)
        if let before, before.present != new.present || before.order != new.order {
            outbox.append(.show(PartitionID.all.filter { table[$0] != nil }))
            tellHashes(to: new.linked)
        }
        if new.isRefused != before?.isRefused ?? false {
            if new.isRefused { outbox.append(.mistrust) }
            beginRound()
        }
        askState()
        openGate()
    }

    /// Those whose link has come up, or is another one than before.
    private mutating func greet(_ view: ReplicationView) {
        let before = greeted
        greeted = [:]
        for peer in view.peers {
            guard let link = peer.link else { continue }
            greeted[peer.id] = link
            guard before[peer.id] != link else { continue }
            compare(with: [peer.id])
        }
    }
}

// MARK: - Records

extension ReplicationCore {
    /// A replica of this node has edited its record.
    package mutating func publish(_ record: PartitionRecord, of partition: PartitionID) {
        table.publish(record, of: partition)
    }

    package mutating func received(_ message: RecordMessage, from id: NodeID) -> [Directive] {
        switch message {
        case .told(let told):
            guard let view else { return [] }
            let changed = table.learn(told, order: { view.order.nodes(of: $0) }, isAlive: view.isAlive)
            if !changed.isEmpty { outbox.append(.show(changed)) }
        case .hashes(let hashes): tellDifference(to: hashes, id)
        }
        return take()
    }

    /// What is new in the table, for all linked members: at the end of a turn.
    package mutating func news() -> [PeerMessage] {
        var messages: [PeerMessage] = []
        while let news = table.news() {
            let payload = news.encoded()
            messages += (view?.linked ?? []).map { PeerMessage(.records, payload, to: $0) }
        }
        return messages
    }

    /// With each new link, and now and then, as a message may not have left for want of room.
    private mutating func compare(with ids: [NodeID]) {
        tellHashes(to: ids)
        for id in ids {
            tell(.leaving(isLeaving), to: id)
            outbox.append(.readTags(of: id))
        }
    }

    private mutating func tellHashes(to ids: [NodeID]) {
        guard !ids.isEmpty else { return }
        let hashes = table.hashes.encoded()
        for id in ids { outbox.append(.send(PeerMessage(.records, hashes, to: id))) }
    }

    private mutating func tellDifference(to hashes: [UInt64], _ id: NodeID) {
        for message in table.difference(to: hashes) {
            outbox.append(.send(PeerMessage(.records, message.encoded(), to: id)))
        }
    }
}

// MARK: - Trust

extension ReplicationCore {
    package mutating func received(_ message: StateMessage, from peer: CopyID) -> [Directive] {
        switch message {
        case .ask(let round, let hashes):
            tellDifference(to: hashes, peer.node)
            tell(.answer(round: round, isSound: gate.isOpen, time: moment.wall), to: peer.node)
        case .answer(let round, let isSound, let time):
            guard let question = asked[peer.node] else { return [] }
            answers[peer.node] = Answer(
                round: round, isSound: isSound,
                difference: .init(askedAt: question.askedAt, answer: time, now: moment.wall))
        case .leaving(let isLeaving):
            let before = leaving
            if isLeaving { leaving.insert(peer) } else { leaving.remove(peer) }
            if leaving != before { changeView() }
        }
        return take()
    }

    /// No tag stamps of that node are being read: what it has answered is all that it knows.
    package mutating func readTags(of id: NodeID) -> [Directive] {
        guard let answer = answers.removeValue(forKey: id) else { return [] }
        gate.answered(by: id, round: answer.round, isSound: answer.isSound, answer.difference)
        openGate()
        return take()
    }

    private mutating func beginRound() {
        gate.stalled(now: now)
        (asked, answers) = ([:], [:])
        askState()
        openGate()
    }

    /// Every linked peer, once in a round; anew when its link is another one.
    private mutating func askState() {
        guard !gate.isOpen, let view else { return }
        for peer in view.peers {
            guard let link = peer.link, asked[peer.id]?.link != link else { continue }
            asked[peer.id] = Question(link: link, askedAt: moment.wall)
            guard case .hashes(let hashes) = table.hashes else { continue }
            tell(.ask(round: gate.round, hashes: hashes), to: peer.id)
            outbox.append(.readTags(of: peer.id))
        }
    }

    private mutating func openGate() {
        guard let view, !view.isRefused,
            gate.opens(linked: view.linked, isAlone: view.isAlone, now: now)
        else { return }
        outbox.append(.trust)
    }

    private mutating func tell(_ message: StateMessage, to id: NodeID) {
        outbox.append(.send(PeerMessage(.state, message.encoded(), to: id)))
    }
}
