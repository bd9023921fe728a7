import Cluster

/// What a primary keeps for the time of its reign.
struct Reigning: Sendable {
    enum Phase: Hashable, Sendable {
        /// Until all of `waiting` have told what they hold (Cache rule 5).
        case fetching(until: UInt64, waiting: [NodeID])
        case serving
        /// Nothing is stamped any more: `heir` is to take over (Cache rule 6). `offer`: it has been asked.
        case yielding(heir: CopyID, offer: UInt64?, until: UInt64)
    }

    var phase = Phase.fetching(until: 0, waiting: [])
    /// The first number of this reign; raising it does not begin another. This start of the node has not used it
    /// before, nor a higher one: an answer with a lower number is none to what was asked in this reign.
    let since: Reign
    /// Sorted by node; one for each.
    var sessions: [SyncSession] = []
    /// Who was found to hold exactly what is held here, in this reign and on this link.
    var equal: Set<NodeID> = []
    /// When a node was last found to hold nothing that is not held here: a time of the hybrid clock.
    var confirmed: [NodeID: UInt64] = [:]
    /// Who holds what is not its own, and wants to be rid of it.
    var volunteers: Set<NodeID> = []
    /// Who was found to hold nothing on this link, and has not followed since.
    var vacant: [NodeID: UInt64] = [:]
    /// When somebody may be compared with again.
    var retryAt: [NodeID: UInt64] = [:]
    var comparedAt: [NodeID: UInt64] = [:]
    /// How long an answer may take of somebody whose last one did not come in time.
    var patience: [NodeID: UInt64] = [:]
    /// Who has no room for this partition, until then.
    var declined: [NodeID: UInt64] = [:]
    /// By key hash the last writes that copies which no longer count may not have heard of.
    var unheard: [UInt64: Version] = [:]
    var nextYieldAt: UInt64 = 0
    var forgetting: Forgetting?
    var lease = StructureLease()

    init(since: Reign) {
        self.since = since
    }

    func session(with id: NodeID) -> Int? { sessions.firstIndex { $0.peer == id } }
}

/// Marks on their way out (Cache rule 19).
struct Forgetting: Hashable, Sendable {
    /// All marks with a version up to here, a time of the hybrid clock, were here when this began.
    let time: UInt64
    /// Since when every node of the roster knows of them, monotonic milliseconds; nil: not all do.
    var knownSince: UInt64?
}

/// One comparison with one node, from the primary's side.
struct SyncSession: Hashable, Sendable {
    let number: UInt64
    let peer: NodeID
    let link: UInt64
    let mode: SessionMode
    /// When and behind which record the last question went out, and what was held here then.
    var time: UInt64 = 0
    var sequence: UInt64 = 0
    var root: UInt64 = 0
    var wasVacant = false
    /// Up to where marks were forgotten when it went out.
    var floor: UInt64 = 0
    /// A question about buckets, not about the root alone.
    var isDetailed = false
    /// Write marks are asked for, with the first question.
    var wantsMarks: Bool
    /// Where a `pull` goes on.
    var cursor: UInt64 = 0
    var next: UInt64?
    var pulled = 0
    /// Rounds in a row that found the same difference, and the first key hashes in it.
    var idleRounds = 0
    var lastFirsts: [UInt64?] = []
    /// When something was last heard.
    var heardAt: UInt64
    /// After that without an answer it is given up.
    let patience: UInt64

    static let idleRoundsMax = 3
}
