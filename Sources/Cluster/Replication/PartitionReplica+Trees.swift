import Cluster
import Reactor
import Structures

/// Messages from one sender that are held back until this node has pulled the trees that they need.
struct Backlog: Sendable {
    let sender: CopyID
    let link: UInt64
    var messages: [ReplicationMessage] = []
    /// The approximate size of `messages`: `byteCount <= ReplicationLimits.backlogBytesMax` between steps.
    var byteCount = 0
    /// The finished pulls, by key hash. Their trees enter the store together with the messages.
    var pulled: [UInt64: Pulled] = [:]
    /// The key hashes still to be pulled. The last one is under way.
    var wanted: [UInt64] = []
    /// Identifies the current pull, so that parts of an earlier one are ignored.
    var pullNumber: UInt64 = 0
    /// The newest version that the sender had named when this pull began.
    var namedVersion = Version.zero
    /// The parts of the current pull that have arrived so far.
    var draft: (any ReplicaTree)?
    /// When the current pull began or last received a part.
    var heardAt: MonotonicTime

    struct Pulled: Sendable {
        let version: Version
        /// Nil if the sender no longer has a tree under this key.
        let tree: (any ReplicaTree)?
    }

    fileprivate func newest(of keyHash: UInt64) -> Version {
        let entries = messages.flatMap(\.body.records).joined()
        return entries.filter { $0.keyHash == keyHash && $0.needsTree }.map(\.version).max() ?? .zero
    }
}

/// A fixed version of a tree, kept while one node pulls it.
struct LentTree: Sendable {
    let pullNumber: UInt64
    let version: Version
    let tree: any ReplicaTree
    /// When the node last asked for a part. The tree is dropped `partTime` later.
    var askedAt: MonotonicTime
}

/// Structures that are too long to be sent unasked (Cache rules 26 to 29).
///
/// A changed tree travels as an edit, which applies only to exactly its base. A node that lacks the base, or is sent a
/// stub, pulls the tree in parts. Meanwhile it holds back that record and all that follows, and acknowledges none of
/// it; then it installs the trees and applies the backlog in one step. Without the backlog a busy queue would be out of
/// date before it had arrived. If only the one key waited, half a RENAME could erase a queue.
extension PartitionReplica {
    // MARK: Applying

    /// Applies the entries of one record. All bases are looked up first, since the record may change or remove them.
    mutating func apply(withTrees entries: [ReplicaEntry], _ store: inout some ReplicaStore & ~Copyable) {
        var bases: [Journal.Base: any ReplicaTree] = [:]
        for entry in entries {
            guard case .edit(let base, _) = entry.content, base.keyHash != entry.keyHash,
                store.version(of: base.keyHash) == base.version
            else { continue }
            bases[base] = store.tree(of: base.keyHash)
        }
        for entry in entries {
            if case .edit(let base, _) = entry.content, let tree = bases[base] {
                _ = store.install(tree, as: entry)
            } else if !store.apply(entry), entry.needsTree, (store.version(of: entry.keyHash) ?? .zero) < entry.version
            {
                // The tree was removed before it could be pulled, so any older value here is obsolete.
                let drop = ReplicaEntry.Content.drop(.deleted, leavesTombstone: false)
                _ = store.apply(ReplicaEntry(keyHash: entry.keyHash, version: entry.version, content: drop))
            }
        }
    }

    /// The keys whose trees have to be pulled before these records can be applied.
    func lacking(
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

    // MARK: Holding back

    /// Adds the message to its sender's backlog, if there is one or the message needs one. Returns false if the caller
    /// should handle the message now.
    mutating func holdBack(
        _ message: ReplicationMessage, from sender: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) -> Bool {
        guard !isReplaying else { return false }
        if backlogs[sender.node] == nil {
            guard message.body.needsTrees, let link = view.peer(sender.node)?.link,
                !lacking(message.body.records, store).isEmpty
            else { return false }
            backlogs[sender.node] = Backlog(sender: sender, link: link, heardAt: now)
            isReviewDue = true
        }
        backlogs[sender.node]?.messages.append(message)
        backlogs[sender.node]?.byteCount += message.body.records.joined().reduce(64) { $0 + $1.byteCount }
        if (backlogs[sender.node]?.byteCount ?? 0) > ReplicationLimits.backlogBytesMax {
            giveUpBacklog(of: sender.node)
        } else if backlogs[sender.node]?.wanted.isEmpty == true {
            pullNext(from: sender.node, &store)
        }
        return true
    }

    /// Begins the next pull, or applies the backlog if it needs none.
    private mutating func pullNext(from id: NodeID, _ store: inout some ReplicaStore & ~Copyable) {
        guard var backlog = backlogs.removeValue(forKey: id) else { return }
        if backlog.wanted.isEmpty {
            backlog.wanted = lacking(backlog.messages.flatMap(\.body.records), pulled: backlog.pulled, store)
        }
        guard let keyHash = backlog.wanted.last else { return replay(backlog, &store) }
        lastNumber += 1
        backlog.pullNumber = lastNumber
        backlog.draft = store.emptyTree()
        backlog.heardAt = now
        backlog.namedVersion = backlog.newest(of: keyHash)
        backlogs[id] = backlog
        send(.pull(number: lastNumber, keyHash: keyHash, start: 0), to: id)
    }

    mutating func handleTreePart(
        _ part: ReplicationMessage.Part, from sender: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        let id = sender.node
        guard backlogs[id]?.pullNumber == part.number, backlogs[id]?.sender == sender,
            let keyHash = backlogs[id]?.wanted.last
        else { return }
        backlogs[id]?.heardAt = now
        keepSessionAlive(with: id)
        if part.bytes.isEmpty || part.version < (backlogs[id]?.namedVersion ?? .zero) {
            // The sender has flushed its stream, so whatever replaced the tree is in the backlog.
            let version = backlogs[id]?.newest(of: keyHash) ?? .zero
            backlogs[id]?.pulled[keyHash] = Backlog.Pulled(version: version, tree: nil)
        } else {
            guard backlogs[id]?.draft?.add(part: part.bytes.span) == true else { return giveUpBacklog(of: id) }
            if let next = part.next { return send(.pull(number: part.number, keyHash: keyHash, start: next), to: id) }
            let tree = backlogs[id]?.draft
            backlogs[id]?.pulled[keyHash] = Backlog.Pulled(version: part.version, tree: tree)
        }
        backlogs[id]?.wanted.removeLast()
        pullNext(from: id, &store)
    }

    private mutating func replay(_ backlog: Backlog, _ store: inout some ReplicaStore & ~Copyable) {
        isReviewDue = true
        var ended = backlog.pulled
        for (keyHash, pulled) in backlog.pulled.sorted(by: { $0.key < $1.key }) {
            let stub = ReplicaEntry(keyHash: keyHash, version: pulled.version, content: .stub)
            guard let tree = pulled.tree, store.install(tree, as: stub) else { continue }
            ended[keyHash] = nil
            outbox.append(.merge(time: pulled.version.time))
            followed.noteOtherEntries()
            guard let session = reigning?.session(with: backlog.sender.node) else { continue }
            append(ReplicaRecord(entries: [stub]))
            reigning?.sessions[session].pulled += 1
        }
        isReplaying = true
        defer { isReplaying = false }
        for message in backlog.messages {
            // The base of an edit may have been in an earlier message that was ignored, such as a stale exchange.
            if message.body.needsTrees, !lacking(message.body.records, pulled: ended, store).isEmpty {
                return giveUpBacklog(of: backlog.sender.node)
            }
            handle(message, from: backlog.sender, &store)
        }
    }

    /// Discards the backlog. If it came from the primary, this follower now has a gap in its stream and reports it.
    private mutating func giveUpBacklog(of id: NodeID) {
        backlogs[id] = nil
        isReviewDue = true
        guard record?.primary.node == id else { return }
        followed.noteBreak()
        send(.gap, to: id)
    }

    /// Drops backlogs whose link, reign or session has ended, and trees that are no longer asked for.
    mutating func reviewTrees() {
        for id in backlogs.keys.sorted() {
            guard let backlog = backlogs[id] else { continue }
            var isNeeded = record?.primary == backlog.sender
            if case .exchanged(let session, _) = backlog.messages[0].body { isNeeded = isCurrent(session, with: id) }
            guard !isNeeded || view.peer(id)?.link != backlog.link || now >= backlog.heardAt + settings.partTime else {
                continue
            }
            giveUpBacklog(of: id)
        }
        if !lent.isEmpty { lent = lent.filter { [now, settings] in now < $0.value.askedAt + settings.partTime } }
    }

    // MARK: Lending

    /// Sends one part of a tree. It goes over the control link, behind the stream, so the receiver already has every
    /// record up to the tree's version.
    mutating func sendTreePart(
        _ keyHash: UInt64, from start: Int, pullNumber: UInt64, to id: NodeID,
        _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard isPrimary || record?.primary.node == id else { return }
        keepSessionAlive(with: id)
        if let index = writes.follower(id) {
            writes.followers[index].pulledAt = now
            writes.followers[index].pullingSince = writes.followers[index].pullingSince ?? now
        }
        if start == 0 {
            flush()
            guard let tree = store.tree(of: keyHash), let version = store.version(of: keyHash) else {
                return send(.part(.init(number: pullNumber, version: .zero, bytes: [], next: nil)), to: id)
            }
            lent[id] = LentTree(pullNumber: pullNumber, version: version, tree: tree, askedAt: now)
        }
        guard let held = lent[id], held.pullNumber == pullNumber else { return }
        let (bytes, next) = held.tree.part(from: start, bytesMax: ReplicationLimits.controlBytes)
        if next == nil { lent[id] = nil } else { lent[id]?.askedAt = now }
        send(.part(.init(number: pullNumber, version: held.version, bytes: bytes, next: next)), to: id)
    }

    private mutating func keepSessionAlive(with id: NodeID) {
        if let index = reigning?.session(with: id) { reigning?.sessions[index].heardAt = now }
    }
}

extension ReplicationMessage.Body {
    /// The message's entries, in groups that are applied atomically.
    fileprivate var records: [[ReplicaEntry]] {
        if case .replicate(let batch) = self { return batch.records.map(\.entries) }
        if case .exchange(let exchange) = self { return [exchange.entries] }
        if case .exchanged(_, let entries) = self { return [entries] }
        return []
    }

    fileprivate var needsTrees: Bool {
        guard case .replicate(let batch) = self else { return records.joined().contains(where: \.needsTree) }
        return batch.records.contains { $0.entries.contains(where: \.needsTree) }
    }
}
