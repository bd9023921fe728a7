import Cluster
import Reactor

/// A follower's place in its primary's stream of writes (cache rule: complete replicas).
///
/// Invariant: while there is a `source`, this copy has applied every record from the stream's start to `source.last`,
/// all from one primary over one link. Anything else breaks the stream, and the primary must start a new one.
struct FollowedStream: Sendable {
    struct Source: Hashable {
        let primary: CopyID
        let link: UInt64
        /// The sequence number of the last record applied.
        fileprivate(set) var last: UInt64
        /// This copy matched the digest of a handover offer, and has received no entries since.
        fileprivate(set) var isReady = false
    }

    /// Nil if no stream has started, or it has broken.
    private(set) var source: Source?
    /// Until then this copy may hold only a part of a write.
    private(set) var tornUntil = MonotonicTime.zero
    /// The session of the last comparison that this copy received.
    private(set) var askedSession: UInt64 = 0

    /// Returns false if records are missing before the batch, which breaks the stream.
    mutating func noteBatch(_ batch: ReplicationMessage.Batch, from primary: CopyID, link: UInt64) -> Bool {
        let isNext = source.map { $0.primary == primary && $0.link == link && $0.last + 1 == batch.first } ?? false
        guard batch.isStart || isNext else {
            source = nil
            return false
        }
        let isReady = batch.records.isEmpty && !batch.isStart && source?.isReady ?? false
        source = Source(primary: primary, link: link, last: batch.last, isReady: isReady)
        return true
    }

    /// The same for one whole write. Returns false, and changes nothing, unless it is the next record.
    @inline(__always)
    mutating func noteNextRecord(_ sequence: UInt64, from sender: CopyID) -> Bool {
        guard let known = source, known.primary == sender, known.last + 1 == sequence else { return false }
        source = Source(primary: sender, link: known.link, last: sequence)
        return true
    }

    /// A write that is too large for one record arrives in pieces, and only the last piece has a cached reply.
    mutating func noteApplied(_ record: ReplicaRecord, restDueBy time: MonotonicTime) {
        if record.cachedReply != nil {
            tornUntil = .zero
        } else if record.entries.contains(where: \.isWritten) {
            tornUntil = time
        }
    }

    mutating func noteBreak() { source = nil }

    mutating func noteComparison(session: UInt64) { askedSession = session }

    mutating func noteMatchedOffer() { source?.isReady = true }

    /// Entries have arrived beside the stream, so an offer's digest no longer describes this copy.
    mutating func noteOtherEntries() { source?.isReady = false }
}
