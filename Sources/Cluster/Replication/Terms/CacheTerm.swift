package import Cluster
import Reactor

/// Whether a primary may run cache requests (cache rules: majority lease, minorities).
package enum CacheAccess: Hashable, Sendable {
    case open
    /// The primary waits for its term or its lease.
    case soon
    case noMajority
}

/// `CacheAccess` as of the last time a replica reconciled. If it is open, a request still needs a `MajorityLease`.
package struct CacheGrant: Hashable, Sendable {
    package internal(set) var access = CacheAccess.open
    /// The peers whose leases count, as indexes into the view's peers.
    var backers: [Int] = []
    /// How many of them make a majority with the primary.
    package internal(set) var needed = 0
    /// The table must hide the entries up to this version.
    package internal(set) var hiddenThrough: Version?

    package init() {}
}

/// The time for which a majority has accepted a primary and its contents, like a term in Raft. It lasts until the next
/// election succeeds.
struct CacheTerm: Sendable {
    /// A peer that has voted for this term. It counts until its link changes, or it sends a rival's record.
    struct Backer: Sendable {
        let copy: CopyID
        let link: UInt64
        /// The latest `TermConfiguration.edit` that it was sent, and the latest that it has acknowledged.
        var sentEdit: UInt32 = 0
        var acknowledgedEdit: UInt32 = 0
    }

    var configuration: TermConfiguration
    var backers: [Backer]
    /// The latest edit that a majority has: `committedEdit <= configuration.edit`.
    var committedEdit: UInt32 = 0
    /// No request runs before this time.
    let opensAt: MonotonicTime
    /// When this primary began to hide entries. It counts only while `configuration.hiddenThrough` is set.
    let hiddenSince: MonotonicTime
}
