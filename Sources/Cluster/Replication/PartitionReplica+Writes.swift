package import Cluster
import DequeModule

/// The way of a write: executed by the layer above, numbered, sent to all who follow, answered (Cache rules 8, 13, 14).
extension PartitionReplica {
    /// What the primary has executed. Only while `route` says `execute`.
    ///
    /// - Parameters:
    ///   - record: what changed, or the `repetition` of what was executed before; nil: that is not known, and only
    ///     copies that hold everything count.
    ///   - entries: what else changed, and is too much for one record: it goes before it.
    package mutating func wrote(
        _ record: ReplicaRecord?, behind entries: [ReplicaEntry] = [], token: WriteToken, demand: AckDemand = .usual,
        at moment: Moment
    ) {
        precondition(reigning?.phase == .serving && !isMistrusted, "a write on a node that does not serve")
        now = max(now, moment.monotonic)
        let before = reigning?.sequence ?? 0
        executed(record, behind: entries)
        let sequence = reigning?.sequence ?? 0
        if demand != .usual { reigning?.demandCount += 1 }
        reigning?.pending.append(
            PendingWrite(
                token: token, first: min(before + 1, sequence), sequence: sequence, isRepeated: record == nil,
                demand: demand,
                patientUntil: now + settings.acknowledgeTime))
    }

    /// The same without an answer, and on a node that may serve no longer.
    package mutating func executed(_ record: ReplicaRecord?, behind entries: [ReplicaEntry]) {
        dropped(entries)
        if let record { append(record) }
    }

    /// What ended by itself: expired, evicted, invalidated. Nobody waits for it; it leaves with the next `flush`, in as
    /// many records as it takes.
    package mutating func dropped(_ entries: [ReplicaEntry]) {
        guard reigning != nil else { return }
        for piece in ReplicaRecord.pieces(of: entries) { append(ReplicaRecord(entries: piece)) }
    }

    /// How many copies a write can ask for at most: to be looked at before it is executed (Cache rule 14).
    package var copiesMax: Int { view.peers.count { $0.isPresent } }

    /// Whether some other node may hold what ends here, or an older value of its key, and bring that back. Not
    /// complete copies, which hear of the end in the stream, nor those that were found to hold nothing.
    var isPerhapsHeldElsewhere: Bool {
        guard let reigning, let record else { return true }
        // Those that the roster no longer has still hold what they held.
        let departing = view.peers.lazy.filter { $0.isLeaving }.map(\.id).filter { !view.order.contains($0) }
        return !(view.order + departing).allSatisfy { id in
            if id == own.node { return true }
            guard let index = reigning.follower(id) else {
                return reigning.vacant[id].map { $0 == view.peer(id)?.link } ?? false
            }
            return reigning.equal.contains(id) && record.isComplete(reigning.followers[index].copy)
        }
    }

    /// The fullest memory of those who follow, percent: the primary evicts while it is over 100 (Cache rule 22).
    package var followerPressure: UInt8 { reigning?.followers.map(\.pressure).max() ?? 0 }

    mutating func append(_ record: ReplicaRecord) {
        if let mark = record.mark { recent.insert(mark, now: now) }
        reigning?.sequence += 1
        reigning?.log.append(record)
    }

    // MARK: Sending

    /// Cuts what was not sent yet into batches, to each follower what it lacks.
    mutating func flush() {
        guard let last = reigning?.sequence, let start = reigning?.logStart, last > start else { return }
        for index in 0..<(reigning?.followers.count ?? 0) {
            guard let sent = reigning?.followers[index].sent, sent < last else { continue }
            var number = max(sent, start) + 1
            let batches = (reigning?.log ?? []).dropFirst(Int(number - 1 - start)).chunks(
                countMax: ReplicationMessage.Batch.recordsMax, bytesMax: ReplicationLimits.controlBytes
            ) { $0.byteCount }
            for batch in batches {
                stream(batch, first: number, to: index)
                number += UInt64(batch.count)
            }
        }
    }

    mutating func stream(_ records: [ReplicaRecord], first: UInt64, to index: Int) {
        send(records, first: first, nil, to: index)
    }

    /// Tells all followers, after what was streamed to them.
    mutating func stream(_ upkeep: ReplicationMessage.Upkeep) {
        for index in (reigning?.followers ?? []).indices {
            send([], first: (reigning?.sequence ?? 0) + 1, upkeep, to: index)
        }
    }

    private mutating func send(
        _ records: [ReplicaRecord], first: UInt64, _ upkeep: ReplicationMessage.Upkeep?, to index: Int
    ) {
        guard let follower = reigning?.followers[index] else { return }
        let batch = ReplicationMessage.Batch(
            stream: follower.stream, first: first, isStart: !follower.hasStarted, records: records,
            upkeep: upkeep)
        reigning?.followers[index].hasStarted = true
        reigning?.followers[index].sent = batch.last
        send(.replicate(batch), to: follower.copy.node)
    }

    /// A follower gets what the primary writes. With a part of its stream missing it is incomplete, whatever the record
    /// says.
    mutating func follow(
        _ batch: ReplicationMessage.Batch, from primary: CopyID, in reign: Reign,
        _ store: inout some ReplicaStore & ~Copyable
    ) {
        guard let link = view.peer(primary.node)?.link else { return }
        let isNext = source.map { $0.primary == primary && $0.link == link && $0.last + 1 == batch.first } ?? false
        guard batch.isStart || isNext else {
            source = nil
            isReviewDue = true
            return send(.gap, to: primary.node, in: reign)
        }
        let isReady = batch.records.isEmpty && !batch.isStart && source?.isReady ?? false
        source = Source(primary: primary, link: link, last: batch.last, isReady: isReady)
        var time: UInt64 = 0
        for record in batch.records {
            for entry in record.entries {
                time = max(time, entry.version.time)
                _ = store.apply(entry)
            }
            if let mark = record.mark { recent.insert(mark, now: now) }
        }
        switch batch.upkeep {
        case .expire(let wall, let leavesMarks): _ = store.expire(through: wall, leavesMarks: leavesMarks)
        case .forget(let time) where time > floor: forgetMarks(through: time, &store)
        case .forget, nil: break
        }
        if time > 0 { outbox.append(.merge(time: time)) }
        send(
            .acknowledge(stream: batch.stream, sequence: batch.last, pressure: store.pressure), to: primary.node,
            in: reign)
    }

    mutating func acknowledged(_ sequence: UInt64, of stream: UInt64, pressure: UInt8, by copy: CopyID) {
        guard let index = reigning?.follower(copy.node), var follower = reigning?.followers[index],
            follower.copy == copy, follower.stream == stream, sequence <= follower.sent
        else { return }
        let wasLagging = follower.isLagging
        follower.acknowledged = max(follower.acknowledged, sequence)
        if wasLagging, !follower.isLagging { isReviewDue = true }
        follower.pressure = pressure
        reigning?.followers[index] = follower
        grantIfHeld(index)
    }

    // MARK: Answers

    /// Answers all writes that can be answered; strikes the copies that hold them up too long.
    mutating func settlePending() {
        guard !isMistrusted, let first = reigning?.pending.first else { return }
        if first.patientUntil <= now { strikeLate() }
        guard let followers = reigning?.followers else { return }
        let others = copiesMax
        let wantsCopy = others > 0 && view.copies > 1
        let newest = followers.reduce(0) { max($0, $1.acknowledged) }
        var waiting: [PendingWrite] = []
        while let write = reigning?.pending.first {
            // Nobody has it, nor what came after it.
            if write.sequence > newest, now < write.patientUntil, wantsCopy, reigning?.demandCount == 0 { break }
            reigning?.pending.removeFirst()
            let copies = followers.reduce(1) { $0 + ($1.holds(write) ? 1 : 0) }
            let isHeld = followers.allSatisfy { $0.base != nil || $0.isLagging || $0.holds(write.sequence) }
            switch judge(write, copies: copies, isHeld: isHeld, others: others, wantsCopy: wantsCopy) {
            case .waits:
                waiting.append(write)
                continue
            case .isDone:
                let released = reigning?.released ?? 0
                reigning?.released = max(released, write.sequence)
                outbox.append(.release(write.token, copies: copies))
            case .isRefused: outbox.append(.refuse(write.token, .notEnoughCopies))
            }
            if write.demand != .usual { reigning?.demandCount -= 1 }
        }
        for write in waiting.reversed() { reigning?.pending.prepend(write) }
    }

    private enum Judgement {
        case waits
        case isDone
        case isRefused
    }

    /// - Parameters:
    ///   - isHeld: by every copy that is complete, or about to be.
    ///   - others: other nodes that live.
    ///   - wantsCopy: whether one copy is waited for where none was asked for.
    private func judge(
        _ write: PendingWrite, copies: Int, isHeld: Bool, others: Int, wantsCopy: Bool
    ) -> Judgement {
        switch write.demand {
        case .usual:
            return isHeld && (copies > 1 || !wantsCopy || now >= write.patientUntil) ? .isDone : .waits
        case .copies(let demanded, let deadline):
            if isHeld, copies > demanded { return .isDone }
            return demanded > others || now >= deadline ? .isRefused : .waits
        }
    }

    /// Cache rule 8: before a write is answered without a copy, the record no longer counts that one.
    private mutating func strikeLate() {
        guard let reigning else { return }
        guard let late = reigning.pending.last(where: { $0.patientUntil <= now })?.sequence else { return }
        var struck: Set<CopyID> = []
        for index in reigning.followers.indices where reigning.followers[index].acknowledged < late {
            // Another is to stand in.
            if !reigning.followers[index].isLagging { isReviewDue = true }
            self.reigning?.followers[index].catchesUpAt = reigning.sequence
            struck.insert(reigning.followers[index].copy)
        }
        strike(struck)
    }

    mutating func strike(_ copies: Set<CopyID>) {
        guard !copies.isEmpty else { return }
        noteUnheard(by: copies)
        for copy in copies { reigning?.equal.remove(copy.node) }
        edit { record in record.complete.removeAll { copies.contains($0) } }
    }
}
