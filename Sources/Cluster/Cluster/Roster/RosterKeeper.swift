package import Reactor

/// Decides which roster is in force on this node.
///
/// Rosters come from three sources: the operator's file, the data directory, and peers. The one whose version
/// supersedes the others wins. A roster takes effect only once it is saved, and is not announced before, so a restarted
/// node is never behind what it has announced.
///
/// Rosters are pulled, not pushed. Heartbeats carry versions, and a node that sees a better version fetches that roster
/// from the sender, part by part. So a large roster reaches each node once, and the sender keeps no state.
///
/// A version is only a claim. A peer that announces a roster and fails to deliver it is doubted until it delivers one:
/// it is not asked for a while, and fetches from other peers take priority. A generation that was only announced counts
/// as used if it is at most `generationLeap` above the current one.
package struct RosterKeeper: Sendable {
    /// The roster in force. It is on disk once the node has started.
    package private(set) var current: Roster
    /// The roster being saved. It takes effect when the write finishes.
    package private(set) var pending: Roster?
    /// A `persist` is in progress. Only one runs at a time, so a newer roster waits for it.
    private var isKeeping = false
    /// Whether `current` is on the disk. Until it is the node does not start.
    private var isSaved: Bool
    /// The operator's file as it was last accepted or found at the start.
    private var file: RosterVersion
    /// The highest generation that was in force here, or that a peer has announced within `generationLeap`.
    private var generationSeen: Int
    /// The best roster that a peer has announced within `generationLeap`.
    private var named: RosterVersion?
    private var fetch: Fetch?
    /// Nodes that announced a roster and did not deliver it, each with the time when it may be asked again.
    private var doubted: [NodeID: MonotonicTime] = [:]
    /// The text of `current`, which is sent in parts.
    private var text: [UInt8]
    private var outbox: [Directive] = []

    /// The timeout for one part. After it, the next peer to announce a better roster is asked.
    package static let partTimeout = Interval.seconds(1)
    /// The timeout for a whole fetch.
    package static let fetchTimeout = Interval.seconds(5)
    /// The delay before a node that failed to deliver is asked again.
    package static let doubtTime = Interval.seconds(2)
    /// How far above the current roster an announced generation still counts. Without a bound, one false announcement
    /// could use up all generations and block every future roster.
    package static let generationLeap = 1_000

    private struct Fetch: Sendable {
        let version: RosterVersion
        let from: NodeID
        var text: [UInt8] = []
        var part = 0
        let beganAt: MonotonicTime
        var askedAt: MonotonicTime

        func isLate(at now: MonotonicTime) -> Bool {
            now >= min(askedAt + RosterKeeper.partTimeout, beganAt + RosterKeeper.fetchTimeout)
        }
    }

    package enum Directive: Hashable, Sendable {
        /// Save the roster, then call `handleSaved`.
        case persist(Roster)
        /// The roster is now in force.
        case adopted(Roster)
        case send(MembershipMessage.RosterMessage, to: NodeID)
        /// Raise a condition, or clear it if `text` is nil.
        case condition(ClusterCondition, text: String?)
    }

    /// The outcome of reading the operator's file.
    package enum Outcome: Hashable, Sendable {
        /// The file matches the newest roster, or has not changed.
        case unchanged
        case accepted
        /// The file has changed, but its generation is not the highest. `write` is the generation to use.
        case refused(write: Int)
    }

    /// `handleSaved` is the roster in the data directory. It must belong to the same cluster as `file`.
    package init(file: Roster, saved: Roster?) {
        precondition(saved.map { $0.cluster == file.cluster } ?? true, "a roster of another cluster was saved")
        // Here, equal generations mean that the file was edited while the node was down, not that operators conflict.
        // The roster that the cluster agreed on wins.
        current = saved.flatMap { $0.generation >= file.generation ? $0 : nil } ?? file
        self.file = file.version
        generationSeen = current.generation
        text = current.text
        isSaved = current.version == saved?.version
        pending = isSaved ? nil : current
    }

    // MARK: Entry points

    /// Called at startup. If a roster is `pending`, the node must send nothing until it is saved.
    package mutating func start() -> [Directive] {
        keepPending()
        if file.conflicts(with: current.version) { warnOfStaleFile() }
        return drainDirectives()
    }

    /// The operator's file was read again.
    package mutating func read(_ roster: Roster) -> (ruling: Outcome, directives: [Directive]) {
        let ruling = rule(roster)
        switch ruling {
        case .accepted:
            file = roster.version
            adopt(roster)
            outbox.append(.condition(.rosterStaleChange, text: nil))
        case .unchanged:
            file = roster.version
            if file.conflicts(with: newest.version) {
                warnOfStaleFile()
            } else {
                outbox.append(.condition(.rosterStaleChange, text: nil))
            }
        case .refused: warnOfStaleFile()
        }
        return (ruling, drainDirectives())
    }

    /// The ruling that `read` would give for this roster now.
    package func rule(_ roster: Roster) -> Outcome {
        if roster.version == file || roster.version == newest.version { return .unchanged }
        // The same file was put on all nodes, and a peer has read its copy first.
        if roster.version == named, roster.version.supersedes(newest.version) { return .accepted }
        return roster.generation < generationToWrite ? .refused(write: generationToWrite) : .accepted
    }

    /// `persist` is done.
    package mutating func handleSaved(_ version: RosterVersion) -> [Directive] {
        isKeeping = false
        if version == current.version { isSaved = true }
        guard let pending, pending.version == version else {
            keepPending()
            return drainDirectives()
        }
        isSaved = true
        if pending.generation > current.generation { outbox.append(.condition(.rosterConflict, text: nil)) }
        current = pending
        generationSeen = max(generationSeen, current.generation)
        text = current.text
        doubted = doubted.filter { current.index(of: $0.key) != nil }
        self.pending = nil
        outbox.append(.condition(.rosterNotSaved, text: nil))
        outbox.append(.adopted(current))
        return drainDirectives()
    }

    /// `persist` has failed. The pending roster is dropped, because peers announce it again with each heartbeat. The
    /// first roster is the exception: it stays pending for `retry`.
    package mutating func notSaved(_ version: RosterVersion, reason: String) -> [Directive] {
        isKeeping = false
        guard let pending, pending.version == version else {
            keepPending()
            return drainDirectives()
        }
        self.pending = isSaved ? nil : current
        // Let the operator reload the same file.
        if file == version { file = current.version }
        outbox.append(
            .condition(.rosterNotSaved, text: "generation \(version.generation) is not in force: \(reason)"))
        return drainDirectives()
    }

    package mutating func retry() -> [Directive] {
        keepPending()
        return drainDirectives()
    }

    /// Handles a peer's announcement of its roster.
    package mutating func handleAnnouncement(_ version: RosterVersion, from peer: NodeID, at now: MonotonicTime)
        -> [Directive]
    {
        if version.generation <= newest.generation + Self.generationLeap {
            generationSeen = max(generationSeen, version.generation)
            if named.map(version.supersedes) ?? true { named = version }
        }
        if version.conflicts(with: newest.version) {
            let used = version.supersedes(newest.version) ? version.hash : newest.version.hash
            outbox.append(
                .condition(
                    .rosterConflict,
                    text: """
                        two rosters of generation \(version.generation), \(peer) has the other; that with hash \
                        \(String(used, radix: 16)) is used; write generation \(generationToWrite)
                        """))
        }
        if now >= (doubted[peer] ?? .zero), beginFetch(of: version, from: peer, at: now) {
            outbox.append(.send(.want(version, part: 0), to: peer))
        }
        return drainDirectives()
    }

    package mutating func handleMessage(
        _ message: MembershipMessage.RosterMessage, from peer: NodeID, at now: MonotonicTime
    ) -> [Directive] {
        switch message {
        case .want(let version, let part): send(version, part: part, to: peer)
        case .part(let version, let part, let count, let bytes):
            collect(bytes, of: version, part: part, of: count, from: peer, at: now)
        }
        return drainDirectives()
    }

    // MARK: Parts

    /// Pushes all parts to a removed node before its link is closed. It would not learn of the new roster otherwise.
    package mutating func offer(to peer: NodeID) -> [Directive] {
        for part in 0..<partCount { send(current.version, part: part, to: peer) }
        return drainDirectives()
    }

    private var partCount: Int {
        (text.count + MembershipMessage.RosterMessage.partBytes - 1) / MembershipMessage.RosterMessage.partBytes
    }

    private mutating func send(_ version: RosterVersion, part: Int, to peer: NodeID) {
        let size = MembershipMessage.RosterMessage.partBytes
        let count = partCount
        guard version == current.version, pending?.version != version, part < count else { return }
        let bytes = Array(text[part * size..<min((part + 1) * size, text.count)])
        outbox.append(.send(.part(version, part: part, of: count, text: bytes), to: peer))
    }

    private mutating func collect(
        _ bytes: [UInt8], of version: RosterVersion, part: Int, of count: Int, from peer: NodeID, at now: MonotonicTime
    ) {
        // A roster arrives unrequested when it removes this node, just before the sender closes the link.
        if part == 0, fetch?.from != peer || fetch?.version != version {
            _ = beginFetch(of: version, from: peer, at: now)
        }
        guard var fetch, fetch.version == version, fetch.from == peer, fetch.part == part, part < count else { return }
        fetch.text += bytes
        fetch.part += 1
        fetch.askedAt = now
        guard fetch.text.count <= RosterText.bytesMax else { return giveUp(fetch, at: now) }
        if fetch.part < count {
            self.fetch = fetch
            outbox.append(.send(.want(version, part: fetch.part), to: peer))
        } else {
            self.fetch = nil
            guard let roster = try? RosterText.read(fetch.text), roster.version == version,
                roster.cluster == current.cluster
            else { return giveUp(fetch, at: now) }
            doubted[peer] = nil
            if version.supersedes(newest.version) { adopt(roster) }
        }
    }

    // MARK: Choosing a peer to fetch from

    /// Returns false if that roster is no better, or the current fetch takes priority.
    private mutating func beginFetch(of version: RosterVersion, from peer: NodeID, at now: MonotonicTime) -> Bool {
        if let fetch, fetch.isLate(at: now) {
            giveUp(fetch, at: now)
            if fetch.from == peer { return false }
        }
        guard version.supersedes(newest.version), fetch.map({ isOvertaken($0, by: version, of: peer) }) ?? true else {
            return false
        }
        // A peer cannot extend its timeouts by announcing one roster after another.
        let before = fetch.flatMap { $0.from == peer ? $0 : nil }
        fetch = Fetch(version: version, from: peer, beganAt: before?.beganAt ?? now, askedAt: before?.askedAt ?? now)
        return true
    }

    /// Whether to abandon the current fetch in favour of that roster.
    private func isOvertaken(_ fetch: Fetch, by version: RosterVersion, of peer: NodeID) -> Bool {
        switch (doubted[fetch.from] != nil, doubted[peer] != nil) {
        case (true, false): true
        case (false, true): false
        case (true, true), (false, false): version.supersedes(fetch.version)
        }
    }

    private mutating func giveUp(_ fetch: Fetch, at now: MonotonicTime) {
        self.fetch = nil
        doubted[fetch.from] = now + Self.doubtTime
    }

    // MARK: Adoption

    /// The roster that is in force or about to be.
    private var newest: Roster { pending ?? current }

    private mutating func adopt(_ roster: Roster) {
        pending = roster
        keepPending()
    }

    private mutating func keepPending() {
        guard let pending, !isKeeping else { return }
        isKeeping = true
        outbox.append(.persist(pending))
    }

    /// One above every generation seen, within `generationLeap`. After `Roster.generationMax`, it is too large to use.
    private var generationToWrite: Int { max(generationSeen, newest.generation) + 1 }

    private mutating func warnOfStaleFile() {
        outbox.append(
            .condition(
                .rosterStaleChange,
                text: "cluster.json has changed without a higher generation; write \(generationToWrite)"))
    }

    private mutating func drainDirectives() -> [Directive] {
        defer { outbox.removeAll() }
        return outbox
    }
}
