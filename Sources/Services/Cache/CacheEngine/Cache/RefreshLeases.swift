package import Cluster
package import Reactor

/// Stampede control for one shard. When several callers miss a key, one gets a lease and loads the value. The others
/// get the stale value, wait for the fresh one, or get a miss. Leases belong to the primary, and a value loaded before
/// an invalidation is refused (cache rule: refresh leases).
///
/// A *flight* is a key with a lease in force, plus its waiters, first come first served. Three things can happen to it:
///
/// - Any caller stores the value. All waiters get it, and the lease is void (`handleStored`).
/// - The lease expires or is given up. It passes to the first waiter, or the flight ends (`tick`, `giveUp`).
/// - The key is deleted. The running load may have read old data, so its lease is void at once. The first waiter gets a
///   new lease, whose load starts after the delete, and the others keep waiting (`voidLeases`). So a key that is
///   deleted all the time is loaded at most once per delete, and is never stale.
///
/// A tag has no list of its keys, so invalidating it cannot void their leases directly. Instead a lease remembers when
/// it was granted, and the PUT that stores the value checks for later invalidations (see `validateLease`).
///
/// The numbers of leases and waiters are limited. Past a limit the answer is an immediate miss, and the caller loads
/// without stampede control. The shard limits their memory. No operation costs more for a key with many waiters: they
/// are in a linked list, and their deadlines are in one heap for all keys.
package struct RefreshLeases: Sendable {
    package struct Limits: Sendable {
        /// The most keys that may be loading at once, per shard.
        package var leasesMax = 65_536
        package var waitersPerKeyMax = 10_000
        /// The most waiters for all keys together, per shard.
        package var waitersMax = 65_536
        /// The most deadlines that one `tick` handles. If more remain, the next tick is due at once.
        package var dueMax = 1_024

        package init() {}
    }

    /// Identifies a parked request. The shard assigns the number, which is unique among waiters.
    package struct WaiterID: Hashable, Sendable {
        package let rawValue: UInt64

        package init(_ rawValue: UInt64) {
            self.rawValue = rawValue
        }
    }

    /// An HTTP read with the `refresh=` parameter that found no fresh value.
    package struct Request: Sendable {
        package let waiter: WaiterID
        /// How long the caller may load if it gets the lease. Must be above zero.
        package let lease: Duration
        /// When to stop waiting. If that is not in the future, the caller does not wait.
        package let waitUntil: MonotonicTime
        /// Whether the table has a stale value for the key.
        package let hasStale: Bool
        /// The stale value's tags. Invalidating any of them invalidates the key.
        package let tags: [UInt64]
        /// The hash of the name that the caller gave this load, by which a repeated request is recognised.
        package var loadName: UInt64?

        package init(waiter: WaiterID, lease: Duration, waitUntil: MonotonicTime, hasStale: Bool, tags: [UInt64] = []) {
            self.waiter = waiter
            self.lease = lease
            self.waitUntil = waitUntil
            self.hasStale = hasStale
            self.tags = tags
        }
    }

    /// The time at which a request or event is handled, on both of the shard's clocks.
    package struct Moment: Sendable {
        /// The loop's time, which never goes back.
        package let now: MonotonicTime
        /// A new version from the shard's hybrid clock. A lease granted now keeps it, so that invalidations after the
        /// grant can be detected.
        package let stamp: Version

        package init(now: MonotonicTime, stamp: Version) {
            self.now = now
            self.stamp = stamp
        }
    }

    /// The answer to a request. A granted caller gets its token together with the stale value, if there is one.
    package enum Answer: Hashable, Sendable {
        case granted(LeaseToken)
        case stale
        case miss
        /// The request is parked. A directive will answer it, unless it is cancelled first.
        case waiting
    }

    package enum Directive: Hashable, Sendable {
        /// The waiter now holds the lease and should load.
        case grant(WaiterID, LeaseToken)
        /// A value was stored, so read the table again and answer the waiter with the key's current entry.
        case answerFresh(WaiterID)
        /// The waiter gets a miss, because it timed out or was dismissed.
        case answerMiss(WaiterID)
        /// Another node now grants the leases for the key.
        case answerMoved(WaiterID)
    }

    let limits: Limits
    let secret: HashSecret
    /// Maps a key's hash to its load in progress, as an index into `flights`.
    var flightOfKey: [UInt64: Int] = [:]
    var flights = SlotList<Flight>()
    /// When each lease expires, by its index in `flights`.
    var expiries = DeadlineHeap()
    var waiters = SlotList<Waiter>()
    var waiterOfID: [WaiterID: Int] = [:]
    /// When each wait times out, by its index in `waiters`.
    var deadlines = DeadlineHeap()
    /// The total size of all flights' keys and tags.
    var partBytes = 0
    /// The number of flights (loads in progress) that have been started so far.
    var begun: UInt64 = 0

    package init(limits: Limits = Limits(), secret: HashSecret) {
        self.limits = limits
        self.secret = secret
    }

    package var leaseCount: Int { flights.count }
    package var waiterCount: Int { waiters.count }

    /// When the next `tick` is due, or nil if nothing is scheduled.
    package var wakeAt: MonotonicTime? {
        guard let expiry = expiries.first?.deadline else { return deadlines.first?.deadline }
        return min(expiry, deadlines.first?.deadline ?? expiry)
    }
}

// MARK: - Inputs

extension RefreshLeases {
    /// Handles a caller that found no fresh value.
    package mutating func request<Generator: RandomNumberGenerator>(
        _ key: Span<UInt8>, _ request: Request, at moment: Moment, using generator: inout Generator
    ) -> Answer {
        let hash = secret.hash(key)
        let otherwise: Answer = request.hasStale ? .stale : .miss
        guard let flight = flightOfKey[hash] else {
            guard flights.count < limits.leasesMax else { return otherwise }
            return .granted(begin(key, hash, request, at: moment, using: &generator))
        }
        // On a hash collision, once in 2^64 pairs, the second key gets no stampede control.
        guard flights[flight].isOf(key) else { return otherwise }
        // A repeated request means that the answer with the lease was lost. Issue a new token, so that a late attempt
        // to give up the old token cannot end this load.
        let isRepeat = request.loadName != nil && request.loadName == flights[flight].loadName
        if isRepeat || (flights[flight].firstWaiter == nil && flights[flight].expiresAt <= moment.now) {
            flights[flight].loadName = request.loadName
            return .granted(grant(flight, lease: request.lease, at: moment, using: &generator))
        }
        guard !request.hasStale, request.waitUntil > moment.now, waiters.count < limits.waitersMax,
            flights[flight].waiterCount < limits.waitersPerKeyMax
        else { return otherwise }
        enqueue(request, on: flight)
        return .waiting
    }

    /// Validates the lease on `key` against `token`. Returns the stamp at which it was granted, and the tags of the
    /// stale value that it will replace.
    ///
    /// A PUT under a lease takes four steps:
    ///
    /// 1. Call this method, which refuses a void lease.
    /// 2. Compare the stamp with the key's tombstone and with the tags of both the new and the replaced value. If the
    ///    key or a tag was invalidated since the grant, call `giveUp` and answer 409.
    /// 3. Store the value.
    /// 4. Call `handleStored`.
    package func validateLease(
        _ token: LeaseToken, on key: Span<UInt8>, now: MonotonicTime
    ) throws(StaleLease) -> (stamp: Version, tags: [UInt64]) {
        let flight = flights[try flight(token, key, now)]
        return (flight.grantedAt, flight.tags)
    }

    /// Ends the lease on `key` and answers all its waiters, because a value was stored, with or without the lease.
    package mutating func handleStored(_ key: Span<UInt8>) -> [Directive] {
        guard let flight = flight(of: key) else { return [] }
        var directives: [Directive] = []
        directives.reserveCapacity(flights[flight].waiterCount)
        while let waiter = flights[flight].firstWaiter {
            directives.append(.answerFresh(dequeue(waiter).id))
        }
        end(flight)
        return directives
    }

    /// Voids the lease on `key` because the key was deleted or invalidated. The first waiter gets a new lease.
    package mutating func voidLeases<Generator: RandomNumberGenerator>(
        _ key: Span<UInt8>, at moment: Moment, using generator: inout Generator
    ) -> [Directive] {
        var directives: [Directive] = []
        if let flight = flight(of: key) {
            passLeaseOn(flight, at: moment, using: &generator, &directives)
        }
        return directives
    }

    /// Voids the leases on all keys with this prefix, oldest first, because the keys were deleted. It scans all leases,
    /// which is acceptable because the delete itself scans all entries.
    package mutating func voidLeases<Generator: RandomNumberGenerator>(
        prefix: Span<UInt8>, at moment: Moment, using generator: inout Generator
    ) -> [Directive] {
        voidLeases(at: moment, using: &generator) { $0.hasPrefix(prefix) }
    }

    /// Voids the leases of all flights that match `isVoid`, because their keys were deleted.
    mutating func voidLeases<Generator: RandomNumberGenerator>(
        at moment: Moment, using generator: inout Generator, where isVoid: (Flight) -> Bool
    ) -> [Directive] {
        var directives: [Directive] = []
        let voided = flights.indices.filter { isVoid(flights[$0]) }
        for flight in voided.sorted(by: { flights[$0].number < flights[$1].number }) {
            passLeaseOn(flight, at: moment, using: &generator, &directives)
        }
        return directives
    }

    /// Voids the leases of keys that have moved to another node, oldest flight first. Their waiters must ask that node.
    package mutating func voidMovedLeases(where isMoved: ([UInt8]) -> Bool) -> [Directive] {
        var directives: [Directive] = []
        let ended = flights.indices.filter { isMoved(flights[$0].key) }
        for flight in ended.sorted(by: { flights[$0].number < flights[$1].number }) {
            while let waiter = flights[flight].firstWaiter { directives.append(.answerMoved(dequeue(waiter).id)) }
            end(flight)
        }
        return directives
    }

    /// Gives up a lease without storing a value.
    package mutating func giveUp<Generator: RandomNumberGenerator>(
        _ token: LeaseToken, on key: Span<UInt8>, at moment: Moment, using generator: inout Generator
    ) throws(StaleLease) -> [Directive] {
        var directives: [Directive] = []
        passLeaseOn(try flight(token, key, moment.now), at: moment, using: &generator, &directives)
        return directives
    }

    /// Answers all waiters for `key` with a miss. The lease stays in force.
    package mutating func dismissWaiters(of key: Span<UInt8>) -> [Directive] {
        guard let flight = flight(of: key) else { return [] }
        var directives: [Directive] = []
        while let waiter = flights[flight].firstWaiter { directives.append(.answerMiss(dequeue(waiter).id)) }
        return directives
    }

    /// Removes a waiter whose client is gone. Does nothing if it is no longer waiting.
    package mutating func cancelWaiter(_ id: WaiterID) {
        guard let waiter = waiterOfID[id] else { return }
        _ = dequeue(waiter)
    }

    /// Handles due deadlines in order. On a tie, leases expire first, so that a waiter loads rather than misses.
    package mutating func tick<Generator: RandomNumberGenerator>(
        at moment: Moment, using generator: inout Generator
    ) -> [Directive] {
        var directives: [Directive] = []
        for _ in 0..<limits.dueMax {
            let expiry = expiries.first
            let deadline = deadlines.first
            if let expiry, expiry.deadline <= min(moment.now, deadline?.deadline ?? .never) {
                passLeaseOn(expiry.item, at: moment, using: &generator, &directives)
            } else if let deadline, deadline.deadline <= moment.now {
                directives.append(.answerMiss(dequeue(deadline.item).id))
            } else {
                break
            }
        }
        return directives
    }
}
