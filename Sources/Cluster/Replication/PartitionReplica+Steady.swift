package import Cluster
import DequeModule
package import Reactor

/// Shortcuts for one put while nothing else goes on in the partition. They leave the same state and send the same bytes
/// as `replicateWrite` with `flush`, `follow` and `acknowledged`, but skip the directives and the end of a step.
///
/// Only `runDueWork` decides that a partition is steady. Each method checks everything first. If it returns nil, it has
/// changed nothing but the time, and the shell takes the usual way.
extension PartitionReplica {
    /// Whether a put and its acknowledgements can change nothing that a reconciliation looks at.
    var isSteady: Bool {
        guard !isMistrusted, !isBehind, let record else { return false }
        guard let primaryState else {
            return source.map { $0.primary == record.primary && $0.link == view.peer($0.primary.node)?.link } ?? false
        }
        return isInServingPhase && record.primaryEpoch >= primaryState.since && !hasRemovedLeaseHolders
            && isConfigurationCommitted && view.copies > 1
            && !writes.followers.isEmpty
            && writes.followers.allSatisfy { follower in
                follower.base == nil && follower.hasStarted && !follower.isLagging
                    && record.isComplete(follower.copy) && primaryState.equal.contains(follower.copy.node)
            }
    }

    /// Streams a write with the usual demand at once, and returns the next deadline. While other writes are under way
    /// it declines, because `flush` bundles those into one batch.
    package mutating func wroteSteadily(
        _ record: ReplicaRecord, token: WriteToken, into frames: inout PeerOutbox, at moment: Moment
    ) -> MonotonicTime? {
        guard let primaryEpoch = steadyPrimaryEpoch(at: moment), isPrimary, writes.isQuiet, record.isOnePut else {
            return nil
        }
        append(record)
        let sequence = writes.sequence
        let due = now + settings.acknowledgeTime
        writes.append(
            PendingWrite(
                token: token, first: sequence, sequence: sequence, isRepeated: false, demand: .usual, patientUntil: due)
        )
        let encoded = ReplicationCodec.encode(steady: record)
        for index in writes.followers.indices {
            writes.noteSent(through: sequence, to: index)
            ReplicationCodec.append(
                record: encoded,
                at: .init(
                    partition: partition, primaryEpoch: primaryEpoch, stream: writes.followers[index].stream, sequence),
                to: writes.followers[index].copy.node, in: &frames)
        }
        return min(reconcileSchedule.dueAt, due)
    }

    /// Applies and acknowledges the next record of the stream. Returns its time, which the shell merges into its clock.
    package mutating func followSteadily(
        _ record: ReplicaRecord, at position: StreamPosition, from sender: CopyID,
        _ store: inout some ReplicaStore & ~Copyable, into frames: inout PeerOutbox, at moment: Moment
    ) -> UInt64? {
        guard steadyPrimaryEpoch(at: moment) == position.primaryEpoch, !isPrimary, record.isOnePut,
            let cachedReply = record.cachedReply,
            followed.noteNextRecord(position.sequence, from: sender)
        else { return nil }
        let entry = record.entries[0]
        _ = store.apply(entry)
        recent.insert(cachedReply, now: now)
        ReplicationCodec.append(acknowledgementOf: position, pressure: store.pressure, to: sender.node, in: &frames)
        return entry.version.time
    }

    /// Adds the writes that all followers now have to `ended`, and returns the next deadline.
    package mutating func acknowledgedSteadily(
        _ position: StreamPosition, by copy: CopyID,
        into ended: inout [(token: WriteToken, end: WriteEnd)], at moment: Moment
    ) -> MonotonicTime? {
        guard steadyPrimaryEpoch(at: moment) == position.primaryEpoch, writes.areAllUsual,
            let index = writes.follower(copy.node), writes.followers[index].copy == copy,
            writes.followers[index].stream == position.stream, position.sequence <= writes.followers[index].sent
        else { return nil }
        writes.followers[index].acknowledge(position.sequence)
        precondition(isConfigurationCommitted, "a write is answered before its configuration is committed")
        writes.releaseHeld(into: &ended)
        return max(now + .milliseconds(1), min(reconcileSchedule.dueAt, writes.pending.first?.patientUntil ?? .never))
    }

    @inline(__always)
    private mutating func steadyPrimaryEpoch(at moment: Moment) -> PrimaryEpoch? {
        now = max(now, moment.monotonic)
        wall = moment.wall
        guard reconcileSchedule.isCurrent(at: now), !isMistrusted, !announced.isFull else { return nil }
        recent.forget(before: now - settings.memoryTime)
        return reconcileSchedule.steadyPrimaryEpoch
    }
}

extension ReplicaRecord {
    /// Whether it is a request's only change, and a put that shares a frame with others.
    fileprivate var isOnePut: Bool {
        guard entries.count == 1, cachedReply != nil, case .put(let bytes) = entries[0].content else { return false }
        return bytes.count <= PeerOutbox.sharedMax / 2
    }
}
