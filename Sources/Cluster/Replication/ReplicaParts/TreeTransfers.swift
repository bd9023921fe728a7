import Cluster
import Reactor
import Structures

/// The trees that this node pulls, with the messages that wait for them, and the trees that it lends to others.
/// `PartitionReplica+Trees` explains why, and sends the messages.
///
/// Invariant: between steps, each backlog has at least one message, is within `ReplicationLimits.backlogBytesMax`, and
/// has exactly one pull under way. A backlog is replayed within one step.
struct TreeTransfers: Sendable {
    /// By sender.
    private(set) var backlogs: [NodeID: Backlog] = [:]
    /// True while a backlog is being applied, so that its messages are not held back again.
    private(set) var isReplaying = false
    /// By pulling node.
    private var pinnedTrees: [NodeID: PinnedTree] = [:]

    /// A fixed version of a tree, held while one node pulls it.
    private struct PinnedTree: Sendable {
        let pullNumber: UInt64
        let version: Version
        let tree: any ReplicaTree
        /// When the node last asked for a part.
        var askedAt: MonotonicTime
    }

    /// The replica's next step for a backlog.
    enum Next: Equatable {
        case wait
        /// Call `beginPull`.
        case pull
        case ask(number: UInt64, keyHash: UInt64, start: Int)
        /// The backlog is too long, or a part is malformed.
        case giveUp
    }

    // MARK: Pulling

    mutating func beginBacklog(of sender: CopyID, link: UInt64, at now: MonotonicTime) {
        backlogs[sender.node] = Backlog(sender: sender, link: link, heardAt: now)
    }

    mutating func hold(_ message: ReplicationMessage, from id: NodeID) -> Next {
        backlogs[id]?.messages.append(message)
        backlogs[id]?.byteCount += message.body.records.joined().reduce(64) { $0 + $1.byteCount }
        if (backlogs[id]?.byteCount ?? 0) > ReplicationLimits.backlogBytesMax { return .giveUp }
        return backlogs[id]?.wanted.isEmpty == true ? .pull : .wait
    }

    /// Returns the key hash of the next tree to pull. Nil if the backlog needs no more, and can be replayed.
    mutating func beginPull(
        from id: NodeID, number: UInt64, _ store: inout some ReplicaStore & ~Copyable, at now: MonotonicTime
    ) -> UInt64? {
        guard var backlog = backlogs.removeValue(forKey: id) else { return nil }
        defer { backlogs[id] = backlog }
        if backlog.wanted.isEmpty {
            backlog.wanted = Backlog.lacking(backlog.messages.flatMap(\.body.records), pulled: backlog.pulled, store)
        }
        guard let keyHash = backlog.wanted.last else { return nil }
        backlog.pullNumber = number
        backlog.draft = store.emptyTree()
        backlog.heardAt = now
        backlog.namedVersion = backlog.newest(of: keyHash)
        return keyHash
    }

    /// Returns nil for a part of an earlier pull.
    mutating func notePart(_ part: ReplicationMessage.Part, from sender: CopyID, at now: MonotonicTime) -> Next? {
        let id = sender.node
        guard backlogs[id]?.pullNumber == part.number, backlogs[id]?.sender == sender,
            let keyHash = backlogs[id]?.wanted.last
        else { return nil }
        backlogs[id]?.heardAt = now
        if part.bytes.isEmpty || part.version < (backlogs[id]?.namedVersion ?? .zero) {
            // The sender has flushed its stream, so whatever replaced the tree is in the backlog.
            let version = backlogs[id]?.newest(of: keyHash) ?? .zero
            backlogs[id]?.pulled[keyHash] = Backlog.Pulled(version: version, tree: nil)
        } else {
            guard backlogs[id]?.draft?.add(part: part.bytes.span) == true else { return .giveUp }
            if let next = part.next { return .ask(number: part.number, keyHash: keyHash, start: next) }
            let tree = backlogs[id]?.draft
            backlogs[id]?.pulled[keyHash] = Backlog.Pulled(version: part.version, tree: tree)
        }
        backlogs[id]?.wanted.removeLast()
        return .pull
    }

    /// Hands the backlog over. `endReplay` must follow in the same step, if there was one.
    mutating func beginReplay(of id: NodeID) -> Backlog? {
        guard let backlog = backlogs.removeValue(forKey: id) else { return nil }
        isReplaying = true
        return backlog
    }

    mutating func endReplay() { isReplaying = false }

    mutating func dropBacklog(of id: NodeID) { backlogs[id] = nil }

    mutating func dropBacklogs() { backlogs = [:] }

    // MARK: Lending

    mutating func lend(
        _ tree: any ReplicaTree, _ version: Version, to id: NodeID, pullNumber: UInt64, at now: MonotonicTime
    ) {
        pinnedTrees[id] = PinnedTree(pullNumber: pullNumber, version: version, tree: tree, askedAt: now)
    }

    /// Nil if that pull has no loan. The last part ends the loan.
    mutating func takePart(for id: NodeID, pullNumber: UInt64, from start: Int, at now: MonotonicTime)
        -> ReplicationMessage.Part?
    {
        guard let pinned = pinnedTrees[id], pinned.pullNumber == pullNumber else { return nil }
        let (bytes, next) = pinned.tree.part(from: start, bytesMax: ReplicationLimits.controlBytes)
        if next == nil { pinnedTrees[id] = nil } else { pinnedTrees[id]?.askedAt = now }
        return ReplicationMessage.Part(number: pullNumber, version: pinned.version, bytes: bytes, next: next)
    }

    mutating func dropLoans(idleFor time: Interval, at now: MonotonicTime) {
        if !pinnedTrees.isEmpty { pinnedTrees = pinnedTrees.filter { now < $0.value.askedAt + time } }
    }

    mutating func dropLoans() { pinnedTrees = [:] }
}

/// Messages from one sender that are held back until this node has pulled the trees that they need.
struct Backlog: Sendable {
    let sender: CopyID
    let link: UInt64
    fileprivate(set) var messages: [ReplicationMessage] = []
    /// The approximate size of `messages`: `byteCount <= ReplicationLimits.backlogBytesMax` between steps.
    fileprivate var byteCount = 0
    /// The finished pulls, by key hash. Their trees enter the store together with the messages.
    fileprivate(set) var pulled: [UInt64: Pulled] = [:]
    /// The key hashes still to be pulled. The last one is under way.
    fileprivate var wanted: [UInt64] = []
    /// Identifies the current pull, so that parts of an earlier one are ignored.
    fileprivate var pullNumber: UInt64 = 0
    /// The newest version that the sender had named when this pull began.
    fileprivate var namedVersion = Version.zero
    /// The parts of the current pull that have arrived so far.
    fileprivate var draft: (any ReplicaTree)?
    /// When the current pull began or last received a part.
    fileprivate(set) var heardAt: MonotonicTime

    struct Pulled: Sendable {
        let version: Version
        /// Nil if the sender no longer has a tree under this key.
        let tree: (any ReplicaTree)?
    }

    fileprivate func newest(of keyHash: UInt64) -> Version {
        let entries = messages.flatMap(\.body.records).joined()
        return entries.filter { $0.keyHash == keyHash && $0.needsTree }.map(\.version).max() ?? .zero
    }

    /// The keys whose trees have to be pulled before these records can be applied.
    static func lacking(
        _ records: some Sequence<[ReplicaEntry]>, pulled: [UInt64: Backlog.Pulled] = [:],
        _ store: borrowing some ReplicaStore & ~Copyable
    ) -> [UInt64] {
        // Each key's version after the records so far, and whether it would hold a tree.
        var known = pulled.mapValues { (version: $0.version, isTree: $0.tree != nil) }
        var lacking: Set<UInt64> = []
        for entries in records {
            var written: [ReplicaEntry] = []
            for entry in entries {
                let held = max(known[entry.keyHash]?.version ?? .zero, store.version(of: entry.keyHash) ?? .zero)
                guard entry.version > held else { continue }
                if case .edit(let base, _) = entry.content {
                    let stored = store.version(of: base.keyHash) ?? .zero
                    let found = known[base.keyHash].flatMap { $0.version > stored ? $0 : nil }
                    if (found ?? (stored, true)) != (base.version, true) { lacking.insert(entry.keyHash) }
                } else if case .stub = entry.content {
                    lacking.insert(entry.keyHash)
                }
                written.append(entry)
            }
            for entry in written { known[entry.keyHash] = (entry.version, true) }
        }
        return lacking.sorted()
    }
}

extension ReplicationMessage.Body {
    /// The message's entries, in groups that are applied atomically.
    var records: [[ReplicaEntry]] {
        if case .replicate(let batch) = self { return batch.records.map(\.entries) }
        if case .exchange(let exchange) = self { return [exchange.entries] }
        if case .exchanged(_, let entries) = self { return [entries] }
        return []
    }

    var needsTrees: Bool {
        guard case .replicate(let batch) = self else { return records.joined().contains(where: \.needsTree) }
        return batch.records.contains { $0.entries.contains(where: \.needsTree) }
    }
}
