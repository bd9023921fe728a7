import Cluster
import Reactor
import Structures

/// Structures that are too long to be sent unasked (cache rules: tree edits, tree pulls, backlog).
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

    // MARK: Holding back

    /// Adds the message to its sender's backlog, if there is one or the message needs one. Returns false if the caller
    /// should handle the message now.
    mutating func holdBack(
        _ message: ReplicationMessage, from sender: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) -> Bool {
        guard !trees.isReplaying else { return false }
        if trees.backlogs[sender.node] == nil {
            guard message.body.needsTrees, let link = view.peer(sender.node)?.link,
                !Backlog.lacking(message.body.records, store).isEmpty
            else { return false }
            trees.beginBacklog(of: sender, link: link, at: now)
            reconcileSchedule.request()
        }
        let next = trees.hold(message, from: sender.node)
        proceed(next, with: sender.node, &store)
        return true
    }

    mutating func handleTreePart(
        _ part: ReplicationMessage.Part, from sender: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let next = trees.notePart(part, from: sender, at: now) else { return }
        keepSessionAlive(with: sender.node)
        proceed(next, with: sender.node, &store)
    }

    private mutating func proceed(
        _ next: TreeTransfers.Next, with id: NodeID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        switch next {
        case .wait: break
        case .giveUp: giveUpBacklog(of: id)
        case .ask(let number, let keyHash, let start):
            send(.pull(number: number, keyHash: keyHash, start: start), to: id)
        case .pull:
            guard let keyHash = trees.beginPull(from: id, number: lastNumber + 1, &store, at: now) else {
                return replayBacklog(of: id, &store)
            }
            lastNumber += 1
            send(.pull(number: lastNumber, keyHash: keyHash, start: 0), to: id)
        }
    }

    private mutating func replayBacklog(of id: NodeID, _ store: inout some ReplicaStore & ~Copyable) {
        guard let backlog = trees.beginReplay(of: id) else { return }
        defer { trees.endReplay() }
        reconcileSchedule.request()
        var ended = backlog.pulled
        for (keyHash, pulled) in backlog.pulled.sorted(by: { $0.key < $1.key }) {
            let stub = ReplicaEntry(keyHash: keyHash, version: pulled.version, content: .stub)
            guard let tree = pulled.tree, store.install(tree, as: stub) else { continue }
            ended[keyHash] = nil
            outbox.append(.merge(time: pulled.version.time))
            followed.noteOtherEntries()
            guard let session = primaryState?.session(with: backlog.sender.node) else { continue }
            append(ReplicaRecord(entries: [stub]))
            primaryState?.sessions[session].pulled += 1
        }
        for message in backlog.messages {
            // The base of an edit may have been in an earlier message that was ignored, such as a stale exchange.
            if message.body.needsTrees, !Backlog.lacking(message.body.records, pulled: ended, store).isEmpty {
                return giveUpBacklog(of: backlog.sender.node)
            }
            handle(message, from: backlog.sender, &store)
        }
    }

    /// Discards the backlog. If it came from the primary, this follower now has a gap in its stream and reports it.
    private mutating func giveUpBacklog(of id: NodeID) {
        trees.dropBacklog(of: id)
        reconcileSchedule.request()
        guard record?.primary.node == id else { return }
        followed.noteBreak()
        send(.gap, to: id)
    }

    /// Drops backlogs whose link, primary epoch or session has ended, and trees that are no longer asked for.
    mutating func reconcileTrees() {
        for id in trees.backlogs.keys.sorted() {
            guard let backlog = trees.backlogs[id] else { continue }
            var isNeeded = record?.primary == backlog.sender
            if case .exchanged(let session, _) = backlog.messages[0].body { isNeeded = isCurrent(session, with: id) }
            guard !isNeeded || view.peer(id)?.link != backlog.link || now >= backlog.heardAt + settings.partTime else {
                continue
            }
            giveUpBacklog(of: id)
        }
        trees.dropLoans(idleFor: settings.partTime, at: now)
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
            trees.lend(tree, version, to: id, pullNumber: pullNumber, at: now)
        }
        if let part = trees.takePart(for: id, pullNumber: pullNumber, from: start, at: now) {
            send(.part(part), to: id)
        }
    }

    private mutating func keepSessionAlive(with id: NodeID) {
        if let index = primaryState?.session(with: id) { primaryState?.sessions[index].heardAt = now }
    }
}
