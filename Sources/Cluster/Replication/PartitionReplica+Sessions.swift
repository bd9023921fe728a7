package import Cluster

/// Comparing what two nodes hold, from the primary's side (Cache rules 5, 7, 17, 20, 21).
///
///     compare(root)          →  equal | differs                    equalise: begins with roots alone
///     compare(buckets)       →  equal | versions of some that differ
///     compare(cursor)        →  equal | versions from there on     pull
///     exchange(newer, wanted) →  exchanged(what was wanted)        then compare again
///
/// The questions go behind the stream, so `equal` speaks of the moment when they were asked.
extension PartitionReplica {
    /// Begins the comparisons that are due, and gives up those that are stuck.
    mutating func planSessions(_ store: inout some ReplicaStore & ~Copyable) {
        guard let reigning, !isYielding else { return }
        for session in reigning.sessions where now >= session.heardAt + session.patience {
            self.reigning?.patience[session.peer] = min(2 * session.patience, settings.sessionTimeMax)
            end(session)
        }
        makeWayForReading()
        for peer in view.peers where peer.isLinked {
            guard self.reigning?.session(with: peer.id) == nil, now >= (reigning.retryAt[peer.id] ?? 0),
                let mode = modeDue(peer.id, store.markCount)
            else { continue }
            if busy.contains(peer.id), reigning.phase == .serving, !isUnread(peer.id) {
                postponed.insert(peer.id)
            } else {
                open(mode, with: peer, &store)
            }
        }
    }

    /// Who is being compared with, each list sorted.
    package struct Compared: Hashable, Sendable {
        package let all: [NodeID]
        /// Who was found to differ, and is being sent what it lacks.
        package let filled: [NodeID]

        package init(_ all: [NodeID] = [], filled: [NodeID] = []) {
            self.all = all
            self.filled = filled
        }
    }

    package var compared: Compared {
        guard let sessions = reigning?.sessions, !sessions.isEmpty else { return Compared() }
        return Compared(sessions.map(\.peer), filled: sessions.filter(\.isDetailed).map(\.peer))
    }

    private var isYielding: Bool {
        if case .yielding = reigning?.phase { true } else { false }
    }

    /// How a node is to be compared with now; nil: it need not be.
    private func modeDue(_ id: NodeID, _ markCount: Int) -> SessionMode? {
        guard let reigning, let record else { return nil }
        let follower = writes.followers.first { $0.copy.node == id }
        let isComplete = record.complete.contains { $0.node == id }
        switch reigning.phase {
        case .fetching(_, let waiting):
            guard waiting.contains(id) else { return nil }
            return follower != nil && isComplete ? .equalise : .pull
        case .serving, .yielding: break
        }
        if isUnread(id) { return .pull }
        let isDue = now >= (reigning.comparedAt[id] ?? 0)
        if let follower, !isComplete, !follower.isLagging, follower.base != nil {
            let isToBeFilled = isToStay(id) || now >= follower.since + settings.fillAfter
            if isToBeFilled { return .equalise }
        }
        if record.missed.contains(id) || reigning.volunteers.contains(id) && follower == nil { return .pull }
        guard isDue else { return nil }
        if isComplete { return .equalise }
        return markCount > 0 ? .pull : nil
    }

    /// Whether it holds the partition once all nodes that do not leave are back: others stand in for a time. Who has no
    /// room does not come back to it soon.
    private func isToStay(_ id: NodeID) -> Bool {
        var before = 0
        for node in view.order where before < view.copies {
            let isAway = node == own.node ? view.isLeaving : view.peer(node)?.isLeaving ?? false || hasDeclined(node)
            guard !isAway else { continue }
            if node == id { return true }
            before += 1
        }
        return false
    }

    private mutating func open(
        _ mode: SessionMode, with peer: ReplicaView.Peer, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let link = peer.link, let record else { return }
        lastNumber += 1
        reigning?.volunteers.remove(peer.id)
        if writes.follower(peer.id) == nil { send(.record(record), to: peer.id) }
        // A complete copy got all that it knows from here.
        let isComplete = record.complete.contains { $0.node == peer.id }
        let session = SyncSession(
            number: lastNumber, peer: peer.id, link: link, mode: mode,
            wantsMarks: !isComplete || reigning?.phase != .serving, heardAt: now,
            patience: reigning?.patience[peer.id] ?? settings.sessionTime)
        let sessions = reigning?.sessions ?? []
        let index = sessions.firstIndex { $0.peer > peer.id } ?? sessions.count
        reigning?.sessions.insert(session, at: index)
        if session.wantsMarks { marksAhead[peer.id] = nil }
        if mode == .equalise { tellMarks(to: peer.id) }
        ask(index, &store)
    }

    private mutating func ask(_ index: Int, _ store: inout some ReplicaStore & ~Copyable) {
        flush()
        guard var session = reigning?.sessions[index] else { return }
        let leavesMarks = expire(&store)
        session.time = wall << 16
        session.sequence = writes.sequence
        session.root = store.digestRoot
        session.wasVacant = store.isVacant
        session.floor = floor
        let wantsMarks = session.wantsMarks
        session.wantsMarks = false
        reigning?.sessions[index] = session
        let needsBuckets = session.isDetailed && session.mode == .equalise
        send(
            .compare(
                .init(
                    session: session.number, mode: session.mode, time: session.time, floor: floor,
                    root: session.root, buckets: needsBuckets ? store.digests : [], cursor: session.cursor,
                    wantsMarks: wantsMarks, leavesMarks: leavesMarks)),
            to: session.peer)
    }

    mutating func end(_ session: SyncSession) {
        reigning?.sessions.removeAll { $0.number == session.number }
        reigning?.retryAt[session.peer] = now + settings.retryTime
    }

    func isCurrent(_ number: UInt64, with id: NodeID) -> Bool {
        reigning?.sessions.contains { $0.peer == id && $0.number == number } ?? false
    }

    /// The session that an answer belongs to; it goes on.
    private mutating func current(_ number: UInt64, _ copy: CopyID) -> Int? {
        guard let index = reigning?.session(with: copy.node), reigning?.sessions[index].number == number,
            view.peer(copy.node)?.copy == copy
        else { return nil }
        reigning?.sessions[index].heardAt = now
        return index
    }

    // MARK: Answers

    mutating func answeredEqual(_ number: UInt64, _ copy: CopyID) {
        guard let index = current(number, copy), let session = reigning?.sessions[index] else { return }
        confirm(session)
        if session.mode == .equalise, let follower = writes.follower(copy.node) {
            let acknowledged = writes.followers[follower].acknowledged
            writes.followers[follower].base = nil
            writes.followers[follower].acknowledged = max(acknowledged, session.sequence)
            grantIfHeld(follower)
        }
        if session.mode == .pull {
            if session.wasVacant { noteVacant(session) }
            dismissIfHeld(copy, root: session.root, sequence: session.sequence)
        }
        converged(session)
    }

    mutating func answeredDifferent(_ number: UInt64, _ copy: CopyID, _ store: inout some ReplicaStore & ~Copyable) {
        guard let index = current(number, copy), reigning != nil else { return }
        reigning?.sessions[index].isDetailed = true
        if reigning?.phase == .serving, let follower = writes.follower(copy.node) {
            // It has all of its stream, and perhaps not what was there before.
            writes.followers[follower].base = writes.followers[follower].start
            strike([copy])
        }
        ask(index, &store)
    }

    mutating func answered(
        _ versions: ReplicationMessage.Versions, _ copy: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let index = current(versions.session, copy), let session = reigning?.sessions[index] else { return }
        // It names marks that have been forgotten since.
        guard session.floor == floor else { return ask(index, &store) }
        var difference = VersionDifference(voidThrough: store.clearedThrough)
        for part in versions.parts {
            let held = store.versions(in: part.from...part.through, countMax: .max)
            difference.add(mine: held, theirs: part.held)
        }
        if session.mode == .pull {
            difference.newerHere = []
            let through = versions.parts.last?.through ?? .max
            reigning?.sessions[index].next = through < .max ? through + 1 : nil
            if difference.newerThere.isEmpty { return turnPage(index, versions, copy, &store) }
        }
        let entries = store.entries(
            of: Array(difference.newerHere.prefix(ReplicationCodec.entriesMax / 2)),
            bytesMax: ReplicationLimits.bulkBytes)
        let wanted = Array(difference.newerThere.prefix(ReplicationMessage.Exchange.wantedMax))
        guard isMoving(index, [difference.newerHere.first, difference.newerThere.first]) else { return }
        if entries.isEmpty, wanted.isEmpty { return ask(index, &store) }
        send(.exchange(.init(session: session.number, entries: entries, wanted: wanted)), to: copy.node, over: .bulk)
    }

    /// False, and the end: several rounds in a row have found the same difference. One of the two does not take it.
    private mutating func isMoving(_ index: Int, _ firsts: [UInt64?]) -> Bool {
        guard var session = reigning?.sessions[index] else { return false }
        session.idleRounds = session.lastFirsts == firsts ? session.idleRounds + 1 : 0
        session.lastFirsts = firsts
        reigning?.sessions[index] = session
        guard session.idleRounds > SyncSession.idleRoundsMax else { return true }
        end(session)
        return false
    }

    /// A `pull` has nothing to take from this page any more.
    private mutating func turnPage(
        _ index: Int, _ versions: ReplicationMessage.Versions, _ copy: CopyID,
        _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let session = reigning?.sessions[index] else { return }
        if let next = session.next {
            reigning?.sessions[index].cursor = next
            return ask(index, &store)
        }
        if versions.isVacant {
            noteVacant(session)
            confirm(session)
        } else if session.pulled == 0 {
            dismissIfHeld(copy, root: versions.root, sequence: session.sequence)
        } else {
            reigning?.volunteers.insert(copy.node)
            reigning?.retryAt[copy.node] = now + settings.retryTime
        }
        converged(session)
    }

    mutating func exchanged(
        _ number: UInt64, _ entries: [ReplicaEntry], _ copy: CopyID, _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let index = current(number, copy), let session = reigning?.sessions[index] else { return }
        // What has been forgotten since is not to come back; a mark that others lack is found again.
        let entries = session.floor == floor ? entries : entries.filter { !$0.leavesMark }
        for entry in entries where store.apply(entry) {
            append(ReplicaRecord(entries: [entry]))
            restartForgetting(for: entry)
            reigning?.sessions[index].pulled += 1
        }
        countMarks(of: copy.node, touching: entries)
        if let time = entries.map(\.version.time).max() { outbox.append(.merge(time: time)) }
        ask(index, &store)
    }

    // MARK: Ends

    /// Cache rule 7: equality behind a stream that has not broken since makes complete, once what was answered in the
    /// meantime is acknowledged. Answers wait for it from the moment of its equality, so that this comes.
    mutating func grantIfHeld(_ index: Int) {
        let follower = writes.followers[index]
        guard follower.base == nil, !follower.isLagging, follower.acknowledged >= writes.released else { return }
        let copy = follower.copy
        if reigning?.equal.contains(copy.node) == false { reigning?.equal.insert(copy.node) }
        guard record?.isComplete(copy) == false else { return }
        edit { record in
            guard record.complete.count < PartitionRecord.namesMax else { return }
            record.complete = (record.complete.filter { $0.node != copy.node } + [copy]).sorted()
        }
    }

    private mutating func noteVacant(_ session: SyncSession) {
        if writes.follower(session.peer) == nil { reigning?.vacant[session.peer] = session.link }
    }

    /// The node held nothing, when it was last asked, that is not here.
    private mutating func confirm(_ session: SyncSession) {
        let before = reigning?.confirmed[session.peer] ?? 0
        reigning?.confirmed[session.peer] = max(before, session.time)
    }

    /// All that the node holds is here.
    private mutating func converged(_ session: SyncSession) {
        countMarks(of: session.peer)
        noteRead(in: session)
        reigning?.sessions.removeAll { $0.number == session.number }
        reigning?.comparedAt[session.peer] = now + settings.compareInterval
        reigning?.patience[session.peer] = nil
        if case .fetching(let until, let waiting) = reigning?.phase {
            reigning?.phase = .fetching(until: until, waiting: waiting.filter { $0 != session.peer })
        }
        edit { record in record.missed.removeAll { $0 == session.peer } }
    }
}
