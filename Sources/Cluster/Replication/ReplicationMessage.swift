package import Cluster
package import Reactor

/// A message between two nodes about one partition, sent in frames of type `replication`.
///
/// The primary labels its messages with its primary epoch. A receiver whose record disagrees answers with that record.
package struct ReplicationMessage: Hashable, Sendable {
    package let partition: PartitionID
    /// The primary epoch of the primary that sends or receives the message.
    package let primaryEpoch: PrimaryEpoch
    package let body: Body

    package init(partition: PartitionID, primaryEpoch: PrimaryEpoch, body: Body) {
        self.partition = partition
        self.primaryEpoch = primaryEpoch
        self.body = body
    }

    /// Whether losing the message only costs time, because the next comparison finds the same difference.
    package var isAskedForAgain: Bool {
        switch body {
        case .exchange, .exchanged: true
        case .record, .replicate, .acknowledge, .gap, .compare, .equal, .differs, .versions, .cachedReplies, .holding,
            .dismiss,
            .offer, .ready, .outOfMemory, .pull, .part, .leaseRequest, .leaseGrant, .voteRequest, .voteResponse,
            .configuration,
            .configurationAck:
            false
        }
    }

    package enum Body: Hashable, Sendable {
        /// The partition's record. It goes to followers before any message that depends on it, and to any node that
        /// holds a losing record.
        indirect case record(PartitionRecord)
        case replicate(Batch)
        /// The sender holds the stream up to `sequence`. `pressure` is its memory use, as a percentage of its budget.
        case acknowledge(stream: UInt64, sequence: UInt64, pressure: UInt8)
        /// The sender has missed part of the stream, and is no longer a complete copy.
        case gap
        indirect case compare(Comparison)
        /// The copy holds exactly what the primary held when it asked.
        case equal(session: UInt64)
        case differs(session: UInt64)
        case versions(Versions)
        case exchange(Exchange)
        case exchanged(session: UInt64, [ReplicaEntry])
        /// Cached replies of recent writes, which the receiver must know before a retry can reach it
        /// (cache rule: retries).
        case cachedReplies([CachedReply])
        /// The sender holds entries of a partition that it does not own (cache rule: surplus replicas).
        case holding
        /// Enough other nodes have the holder's entries. It may drop them if its digest is still `root`.
        case dismiss(root: UInt64)
        /// "I have stopped taking writes. Do you have this digest, and are you ready to take over?"
        /// (cache rule: handover).
        case offer(Offer)
        case ready(session: UInt64)
        /// The sender has no memory left for its copy of this partition (cache rule: eviction).
        case outOfMemory
        /// Asks for a tree's elements from `start` on (cache rule: tree pulls).
        case pull(number: UInt64, keyHash: UInt64, start: Int)
        case part(Part)
        /// Only a primary of the previous release sends it. It changes structures once a majority has answered.
        case leaseRequest(number: UInt64, until: WallTime)
        case leaseGrant(StructureLeaseGrant)
        /// Asks for a vote for a new term (cache rule: elections).
        case voteRequest(termNumber: UInt64)
        indirect case voteResponse(VoteResponse)
        indirect case configuration(TermConfiguration)
        case configurationAck(termNumber: UInt64, edit: UInt32)
    }

    package struct StructureLeaseGrant: Hashable, Sendable {
        /// The number of the poll that this answers.
        package var number: UInt64
        /// The end of the lease. It is no later than the poll asked for.
        package var until: WallTime
        /// Changes whenever the voter recognises a different primary.
        package var tenure: UInt64
        /// The end of the last lease that the voter granted to an earlier primary. This release keeps no such time.
        package var othersUntil: WallTime
    }

    /// The answer to a pull.
    package struct Part: Hashable, Sendable {
        package var number: UInt64
        package var version: Version
        /// Empty if the sender has no such tree.
        package var bytes: [UInt8]
        /// The start of the next part. Nil if this is the last.
        package var next: Int?
    }

    /// Maintenance that the primary runs on the whole partition. Followers repeat it to keep the same tombstones.
    package enum Maintenance: Hashable, Sendable {
        /// Removes the entries that have expired by `through`, with or without tombstones.
        case expire(through: WallTime, leavesTombstones: Bool)
        /// Drops the tombstones whose version has a time at or before `through`.
        case forget(through: UInt64)
    }

    /// Records in the order in which they were executed.
    package struct Batch: Hashable, Sendable {
        /// Changes each time a node starts to follow, because it may since have dropped the data of an earlier stream.
        package var stream: UInt64
        /// The sequence number of the first record, counted within the primary epoch: `first >= 1`.
        package var first: UInt64
        /// This batch opens the stream on this link, so the receiver accepts any `first`.
        package var isStart: Bool
        package var records: [ReplicaRecord]
        /// Applied after the records.
        package var maintenance: Maintenance?

        package init(
            stream: UInt64, first: UInt64, isStart: Bool, records: [ReplicaRecord], maintenance: Maintenance? = nil
        ) {
            self.stream = stream
            self.first = first
            self.isStart = isStart
            self.records = records
            self.maintenance = maintenance
        }

        package var last: UInt64 { first + UInt64(records.count) - 1 }

        package static let recordsMax = 1 << 10
    }

    /// One step of a session, in which the primary compares its contents with the receiver's.
    package struct Comparison: Hashable, Sendable {
        package var session: UInt64
        package var mode: SessionMode
        /// The primary's time, in the format of the hybrid clock. Both sides expire entries up to it before comparing.
        package var time: UInt64
        /// The primary has forgotten tombstones up to this time. A copy that has not been confirmed since then must not
        /// bring back the entries that they deleted.
        package var floor: UInt64
        /// The digest of the primary's whole partition.
        package var root: UInt64
        /// The 256 bucket digests. Empty in a `pull`, and in the first step, which compares only roots.
        package var buckets: [UInt64]
        /// The key hash at which a `pull` continues.
        package var cursor: UInt64
        /// Asks the receiver to send its recent cached replies before its answer.
        package var wantsCachedReplies: Bool
        /// Whether entries that expire for this comparison leave tombstones, as they did at the primary.
        package var leavesTombstones: Bool

        package init(
            session: UInt64, mode: SessionMode, time: UInt64, floor: UInt64, root: UInt64, buckets: [UInt64] = [],
            cursor: UInt64 = 0, wantsCachedReplies: Bool = false, leavesTombstones: Bool = true
        ) {
            self.session = session
            self.mode = mode
            self.time = time
            self.floor = floor
            self.root = root
            self.buckets = buckets
            self.cursor = cursor
            self.wantsCachedReplies = wantsCachedReplies
            self.leavesTombstones = leavesTombstones
        }
    }

    /// The answer to a comparison: the versions that a copy holds in some ranges of key hashes. Each part lists
    /// everything in its range.
    package struct Versions: Hashable, Sendable {
        package var session: UInt64
        package var parts: [Part]
        /// The digest of the sender's whole copy.
        package var root: UInt64
        /// The sender holds neither entries nor tombstones.
        package var isVacant: Bool

        package struct Part: Hashable, Sendable {
            package var from: UInt64
            package var through: UInt64
            /// Sorted by key hash, with `from <= keyHash <= through`.
            package var held: [HeldVersion]

            package init(from: UInt64, through: UInt64, held: [HeldVersion]) {
                self.from = from
                self.through = through
                self.held = held
            }
        }

        package init(session: UInt64, parts: [Part], root: UInt64, isVacant: Bool) {
            self.session = session
            self.parts = parts
            self.root = root
            self.isVacant = isVacant
        }

        package static let partsMax = 16
        package static let heldMax = 1 << 14
    }

    package struct Offer: Hashable, Sendable {
        package var session: UInt64
        package var root: UInt64
        /// Both sides expire entries up to this time of the hybrid clock before comparing.
        package var time: UInt64
        /// Whether entries that expire for this offer leave tombstones.
        package var leavesTombstones: Bool

        package init(session: UInt64, root: UInt64, time: UInt64, leavesTombstones: Bool) {
            self.session = session
            self.root = root
            self.time = time
            self.leavesTombstones = leavesTombstones
        }
    }

    /// Entries that are newer than the receiver's, and the key hashes of the entries that it should send back.
    package struct Exchange: Hashable, Sendable {
        package var session: UInt64
        package var entries: [ReplicaEntry]
        package var wanted: [UInt64]

        package init(session: UInt64, entries: [ReplicaEntry], wanted: [UInt64]) {
            self.session = session
            self.entries = entries
            self.wanted = wanted
        }

        package static let wantedMax = Versions.heldMax
    }
}

package enum SessionMode: UInt8, CaseIterable, Sendable {
    /// Runs until both sides hold the same.
    case equalise = 0
    /// Runs until the primary has everything that the other node holds.
    case pull = 1
}
