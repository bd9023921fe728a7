import Cluster
import Reactor

/// The state that a primary keeps during its primary epoch.
struct PrimaryState: Sendable {
    enum Phase: Hashable, Sendable {
        /// The new primary reads the nodes in `waiting` before it serves, until `until` at the latest
        /// (cache rule: catch-up).
        case fetching(until: MonotonicTime, waiting: [NodeID])
        case serving
        /// The primary takes no more writes, so that `successor` can take over (cache rule: handover). `offer` is the
        /// number of the offer, or nil if it has not been sent yet.
        case yielding(successor: CopyID, offer: UInt64?, until: MonotonicTime)
    }

    var phase = Phase.fetching(until: .zero, waiting: [])
    /// The primary epoch in which this node became primary; `raise` moves it to a higher one without a break. This
    /// process has never been primary under this number or a higher one before, so a reply with a lower number belongs
    /// to an earlier primary epoch.
    let since: PrimaryEpoch
    /// Sorted by peer, with at most one session per peer.
    var sessions: [SyncSession] = []
    /// Peers whose contents were found equal to the primary's, in this primary epoch and on their current link.
    var equal: Set<NodeID> = []
    /// When each peer was last found equal or empty, on the hybrid clock.
    var confirmed: [NodeID: UInt64] = [:]
    /// Without terms, the peers whose entries this primary epoch has fetched (cache rule: old data).
    var read: Set<NodeID> = []
    /// Peers that hold entries which they should not keep, and wait to be read and dismissed.
    var volunteers: Set<NodeID> = []
    /// Peers that were found empty and have not followed since. The value is the link on which that was found; the
    /// finding is void on any other link.
    var vacant: [NodeID: UInt64] = [:]
    /// The backoff after an unfinished session: the earliest time for the next one with each peer.
    var retryAt: [NodeID: MonotonicTime] = [:]
    /// When the next periodic comparison with each peer is due, and the digest at the last one. A peer without an entry
    /// is due now.
    var comparedAt: [NodeID: (due: MonotonicTime, root: UInt64)] = [:]
    /// The session timeout for each peer whose last session timed out. It doubles each time, up to `sessionTimeMax`.
    var patience: [NodeID: Interval] = [:]
    /// Peers that have no room for this partition, and until when they are passed over as followers.
    var declined: [NodeID: MonotonicTime] = [:]
    /// The versions of recent writes that removed or lost copies may have missed, by key hash; see `deleteUnheard`.
    var unheard: [UInt64: Version] = [:]
    /// The backoff after a cancelled handover: the earliest time for the next attempt.
    var nextYieldAt = MonotonicTime.zero
    /// The successors that have refused an offer or let it time out, while this primary tries all of them in turn.
    var passedOver: Set<NodeID> = []
    /// Whether an unable primary is in the second of its two quick rounds of offers.
    var isRepeatingOffer = false
    /// The first owner's process, and since when it has taken no offer.
    var refusal: (successor: CopyID, since: MonotonicTime)?
    var forgetting: Forgetting?
    /// Nil until an election has succeeded, and while the rules for terms do not apply.
    var term: CacheTerm?
    /// The latest election. It stays after its term has begun, for the nodes that answer late.
    var election: Election?
    /// When the primary stopped hearing from a majority of the voters. Nil if it hears from one.
    var minoritySince: MonotonicTime?
    /// Copies that were removed from the complete ones, and may answer reads under a lease until they learn of it
    /// (cache rule: read leases).
    var removedLeaseHolders: [RemovedLeaseHolder] = []

    struct RemovedLeaseHolder: Sendable {
        let copy: CopyID
        let until: MonotonicTime
    }

    init(since: PrimaryEpoch) {
        self.since = since
    }

    func session(with id: NodeID) -> Int? { sessions.firstIndex { $0.peer == id } }
}

/// One round of forgetting tombstones (cache rule: tombstones).
struct Forgetting: Hashable, Sendable {
    /// The round covers tombstones up to this time of the hybrid clock. The primary had all of them when it began.
    let time: UInt64
    /// Since when every roster node has known of these tombstones. Nil if some may not yet.
    var knownSince: MonotonicTime?
}

/// One comparison with one node, from the primary's side.
struct SyncSession: Hashable, Sendable {
    let number: UInt64
    let peer: NodeID
    let link: UInt64
    let mode: SessionMode
    /// When the last `compare` was sent, on the hybrid clock.
    var time: UInt64 = 0
    /// The stream's sequence number at that time.
    var sequence: UInt64 = 0
    /// The primary's root digest at that time.
    var root: UInt64 = 0
    /// Whether the primary's store was empty at that time.
    var wasVacant = false
    /// The primary's `floor` at that time. If it has risen since, the reply may name forgotten tombstones.
    var floor: UInt64 = 0
    /// The root digests differed, so further rounds compare buckets.
    var isDetailed = false
    /// Whether to ask the peer for its cached replies. Only the first `compare` does.
    var wantsCachedReplies: Bool
    /// The key hash at which the current page of a `pull` starts.
    var cursor: UInt64 = 0
    /// The start of the following page. Nil if the current page is the last, or none has arrived yet.
    var next: UInt64?
    /// The number of entries that the primary has taken from the peer in this session.
    var pulled = 0
    /// The number of consecutive rounds that found the same difference as the round before.
    var idleRounds = 0
    /// Identifies the last round's difference: the first key hash that was newer here, and the first newer at the peer.
    var lastFirsts: [UInt64?] = []
    /// When the session last heard from the peer.
    var heardAt: MonotonicTime
    /// The session is abandoned after this long without a reply.
    let patience: Interval

    static let idleRoundsMax = 3
}
