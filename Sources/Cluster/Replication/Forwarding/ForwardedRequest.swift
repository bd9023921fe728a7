package import Cluster
package import Reactor

/// Identifies a request in flight. The sender assigns it; its top 16 bits name the loop that awaits the answer.
@usableFromInline  // Lets dictionaries in other targets hash and compare it without dynamic dispatch.
package struct ForwardNumber: Hashable, Comparable, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    /// The number of a loop's `count`th request.
    package init(loop: Int, count: UInt64) {
        precondition(loop >= 0 && loop < 1 << 16 && count < 1 << 48, "request \(count) of loop \(loop)")
        rawValue = UInt64(loop) << 48 | count
    }

    package var loop: Int { Int(rawValue >> 48) }

    @usableFromInline
    package static func < (left: ForwardNumber, right: ForwardNumber) -> Bool { left.rawValue < right.rawValue }
}

/// The header of a request: everything except the work itself.
package struct RequestHead: Hashable, Sendable {
    /// An earlier change, with the fields of its own head as it was sent.
    package struct Predecessor: Hashable, Sendable {
        let id: WriteID
        let issuedAt: WallTime
        let deadline: WallTime
    }

    package let partition: PartitionID
    /// Assigned by the node that took the request from its client. Retries keep the same id (cache rule: retries).
    package let id: WriteID
    /// When that node took the request, or last renewed one that had run nowhere (durable rule: silence).
    package var issuedAt: WallTime
    /// When that node stops trying, by its clock (cache rule: deadlines). Without `patience`, it stops waiting then
    /// too.
    package var deadline: WallTime
    /// How long the sender waits for the answer of a try that has begun in time (durable rule: patience). Zero if it
    /// waits only until `deadline`.
    package var patience = Interval.zero
    /// The request changes nothing, and follows no write of its client.
    package let isRead: Bool
    /// The copies beyond the primary that the client demands. Nil for the default (cache rule: acknowledgements).
    package var acks: UInt8?
    /// How many nodes have forwarded the request: `hops <= PartitionReplica.hopsMax`.
    package var hops: UInt8 = 0
    /// The change that has to run first: see `WriteLine`.
    package var after: Predecessor?
    /// No other try of this change is under way, and it keeps no place in a `WriteLine`. If it turns out to be clean, a
    /// durable database need not log it for retries (durable rule: clean requests).
    package var isOnlyTry = false

    package init(
        partition: PartitionID, id: WriteID, issuedAt: WallTime, deadline: WallTime, isRead: Bool, acks: UInt8? = nil,
        hops: UInt8 = 0
    ) {
        self.partition = partition
        self.id = id
        self.issuedAt = issuedAt
        self.deadline = deadline
        self.isRead = isRead
        self.acks = acks
        self.hops = hops
    }
}

/// The encoded work of a request. `kind` says how to decode `bytes`.
package struct ForwardedWork: Hashable, Sendable {
    package enum Kind: UInt8, CaseIterable, Sendable {
        /// `CommandWork`, `KeyCommand`
        case commands = 1
        /// `WatchWork`
        case versions = 2
        /// `ExchangeWork`
        case exchange = 3
        /// `BatchWork`
        case batch = 4
        /// `WalkWork`
        case walk = 5
    }

    package let kind: Kind
    package let bytes: [UInt8]

    package init(kind: Kind, bytes: [UInt8]) {
        self.kind = kind
        self.bytes = bytes
    }
}

package enum ForwardResult: Hashable, Sendable {
    case done(WorkOutcome)
    /// The sender should try another node. Either nothing was done here, or the primary epoch in which it ran was lost.
    case reroute
    /// Nothing was done, and the sender should try again: the change in `RequestHead.after` has yet to run, or this
    /// node does not serve the durable database.
    case early
    case refused(ForwardRefusal)
}

/// The result of a request that ran, usually at its primary.
package struct WorkOutcome: Hashable, Sendable {
    /// The answer, in the encoding of the work's kind.
    package var bytes: [UInt8]
    /// How many nodes hold the write, and how many should.
    package var holding: UInt8 = 1
    package var wanted: UInt8 = 1
    /// The primary epoch is partial: a node that may hold newer data could not be asked (cache rule: takeover).
    package var isPartial = false
    /// A change with `RequestHead.isOnlyTry` was clean, so no primary remembers that it has run.
    package var isUnlogged = false
    /// An earlier try of this change may have taken effect, whatever `bytes` say. Only the client's node knows that, so
    /// it is never encoded.
    package var wasTriedBefore = false

    package init(
        bytes: [UInt8], holding: UInt8 = 1, wanted: UInt8 = 1, isPartial: Bool = false, isUnlogged: Bool = false
    ) {
        self.bytes = bytes
        self.holding = holding
        self.wanted = wanted
        self.isPartial = isPartial
        self.isUnlogged = isUnlogged
    }
}

package enum ForwardRefusal: UInt8, CaseIterable, Sendable {
    /// Fewer nodes than demanded have confirmed the write. It may still have taken effect.
    case notEnoughCopies = 1
    /// The request demands more copies than there are other living nodes. Nothing was done.
    case tooFewNodes = 2
    /// The request may have run before, but its outcome is no longer remembered.
    case forgotten = 3
    /// The request came so late that its sender may have given up. Nothing was done.
    case late = 4
    /// The receiver has too many requests under way. Nothing was done.
    case full = 5
    /// The receiver cannot decode the request, perhaps because a later version wrote it. Nothing was done.
    case unreadable = 6
    /// The request is too long to send between nodes. Nothing was done.
    case tooLong = 7
    /// The primary cannot reach most of the cluster (cache rule: minorities). Nothing was done.
    case noMajority = 8
    /// The newest entries may be on absent nodes (cache rule: hidden entries). Nothing was done.
    case copiesMissing = 9
    /// The durable database's log has stopped storing, so no change begins (durable rule: silence). Nothing was done,
    /// and the sender should wait. The previous release gets `early`.
    case logSilent = 10
}
