import Cluster
package import Reactor

/// The answer to a request for a refresh lease, which gives one caller the right to load a missing or stale value.
package enum RefreshOutcome: Sendable {
    /// This caller should load the value. A stale value may be available meanwhile.
    case granted(LeaseToken)
    /// Another caller is loading, and a stale value is available.
    case stale
    /// Another caller has stored the value, though it may have been removed since.
    case fresh
    /// Another caller is loading, and the wait has timed out.
    case miss
    /// There is no memory for another lease or waiter.
    case overloaded
    /// The key and its leases have moved to another node.
    case moved
}

/// A caller that asked for a lease and may have to wait for another caller's load.
package protocol RefreshWaiter: Sendable {
    /// Whether the waiter's client has disconnected or is about to, so that a lease would be wasted on it.
    var isLeaving: Bool { get }

    /// The bytes of memory that the caller's request occupies while it waits.
    var footprint: Int { get }

    /// Registers `run` to be called if the client leaves before the answer. Called on the shard's loop. `run` may be
    /// called on any loop, but never from within this call.
    func whenLeaving(_ run: @escaping @Sendable () -> Void)

    /// Delivers the outcome to the waiter. Called once, on the shard's loop.
    func answer(_ outcome: RefreshOutcome, on shard: isolated CacheShard)
}

struct ParkedWaiter: Sendable {
    let key: [UInt8]
    let waiter: any RefreshWaiter
    /// The bytes charged for the request, this struct, and the waiter's state in `RefreshLeases`.
    let charge: Int

    /// The bytes that a waiter costs besides its request and key. They cover its table slots and its disconnect
    /// callback.
    static let overhead = 512
}

/// Stampede control: performs the directives of `RefreshLeases`.
extension CacheShard {
    /// A shard's leases and waiters may use at most `1 / leasesFraction` of the shard's share of the memory budget.
    static let leasesFraction = 16

    /// Asks for a lease on `key`, which has no fresh value. `waiter` is answered exactly once, now or later. `lease` is
    /// how long the lease lasts and `wait` how long the caller may wait.
    package func requestLease(
        _ key: Span<UInt8>, lease: Interval, wait: Interval, loadName: Span<UInt8> = Span(), waiter: any RefreshWaiter
    ) {
        var staleTags: [UInt64]?
        _ = withEntry(key, allowStale: true, isCounted: false) { entry in
            staleTags = entry.tags.indices.map { entry.tags[$0] }
        }
        latestWaiter += 1
        var request = RefreshLeases.Request(
            waiter: RefreshLeases.WaiterID(latestWaiter), lease: .milliseconds(Int64(lease.milliseconds)),
            waitUntil: loop.monotonicNow + wait, hasStale: staleTags != nil, tags: staleTags ?? [])
        if !loadName.isEmpty { request.loadName = leases.secret.hash(loadName) }
        let isNew = leases.flight(of: key) == nil
        guard !isNew || leases.heldBytes + leases.cost(of: key, tags: request.tags) <= leaseBytesMax else {
            return waiter.answer(request.hasStale ? .stale : .overloaded, on: self)
        }
        let moment = moment()
        var random = SystemRandom()
        switch leases.request(key, request, at: moment, using: &random) {
        case .granted(let token): waiter.answer(.granted(token), on: self)
        case .stale: waiter.answer(.stale, on: self)
        case .miss: waiter.answer(.miss, on: self)
        case .waiting: park(waiter, key)
        }
        settleLeases()
    }

    /// Whether a caller is loading the key and there is no stale value, so that other callers would have to wait.
    package func isAwaited(_ key: Span<UInt8>) -> Bool {
        leases.flight(of: key) != nil && !withEntry(key, allowStale: true, isCounted: false) { _ in }
    }

    private var leaseBytesMax: Int { account.budget / account.shards / Self.leasesFraction }

    /// Stores a waiter until it can be answered, or answers `.overloaded` if there is no room. Its memory counts
    /// against the same limit as request bodies that are still arriving.
    private func park(_ waiter: any RefreshWaiter, _ key: Span<UInt8>) {
        let number = latestWaiter
        let charge = waiter.footprint + key.count + ParkedWaiter.overhead
        guard account.reserveArriving(charge, held: 0, expected: charge) else {
            leases.cancelWaiter(RefreshLeases.WaiterID(number))
            return waiter.answer(.overloaded, on: self)
        }
        waiters[number] = ParkedWaiter(key: [UInt8](span: key), waiter: waiter, charge: charge)
        waiter.whenLeaving { [self] in tellLater { $0.cancelWaiter(number) } }
    }

    /// Removes a waiter, which the caller must answer. Returns nil if it has been answered already.
    private func unpark(_ number: UInt64) -> ParkedWaiter? {
        guard let parked = waiters.removeValue(forKey: number) else { return nil }
        account.noteArrived(parked.charge)
        account.release(parked.charge)
        return parked
    }

    /// Removes a waiter whose client has left, and answers it with a miss. Does nothing if it is no longer waiting.
    private func cancelWaiter(_ number: UInt64) {
        guard let parked = unpark(number) else { return }
        leases.cancelWaiter(RefreshLeases.WaiterID(number))
        parked.waiter.answer(.miss, on: self)
        settleLeases()
    }

    /// Stores a value loaded under a lease. The lease must still be valid, and neither the key nor a tag (of the new
    /// value or the stale one) may have been invalidated since the grant, here or on another node that was the key's
    /// primary at the time.
    package func storeUnderLease(
        _ token: LeaseToken, _ key: Span<UInt8>, _ value: CacheValue, _ metadata: CacheMetadata,
        condition: CacheCondition
    ) throws(CacheError) -> ShardPutOutcome {
        guard let grant = try? leases.validateLease(token, on: key, now: loop.monotonicNow) else { return .leaseVoid }
        if box.contents.tags.isInvalid(metadata.tags, grant.stamp)
            || box.contents.tags.isInvalid(grant.tags.span, grant.stamp)
            || box.contents.table.isDeleted(key, since: grant.stamp)
        {
            _ = giveUp(token, key)
            return .leaseVoid
        }
        return try put(key, value, metadata, condition: condition)
    }

    /// Gives up a lease without storing, and passes it to the next waiter. Returns false if the lease is not valid.
    package func giveUp(_ token: LeaseToken, _ key: Span<UInt8>) -> Bool {
        let moment = moment()
        var random = SystemRandom()
        guard let directives = try? leases.giveUp(token, on: key, at: moment, using: &random) else { return false }
        perform(directives)
        return true
    }

    /// Gives up a lease after a failed load. One waiter gets the lease and the others get a miss. The next load may
    /// fail too, and each waiter would otherwise sit through all the loads ahead of it.
    package func failLoad(_ token: LeaseToken, _ key: Span<UInt8>) {
        if giveUp(token, key) { perform(leases.dismissWaiters(of: key)) }
    }

    /// Ends the lease on `key`, because a value was stored.
    ///
    /// - Parameter answersLater: whether to defer the answers to the waiters. Set it if the caller is still using state
    ///   that the waiters' next requests would need.
    func endRefreshLease(of key: Span<UInt8>, answersLater: Bool = false) {
        guard leases.leaseCount > 0 else { return }
        perform(leases.handleStored(key), answersLater: answersLater)
    }

    /// Voids the lease on a deleted key, so that the value being loaded cannot be stored.
    func voidLease(of key: Span<UInt8>) {
        guard leases.leaseCount > 0 else { return }
        let moment = moment()
        var random = SystemRandom()
        perform(leases.voidLeases(key, at: moment, using: &random))
    }

    /// Voids the leases on all keys with this prefix, which were deleted.
    func voidLeases(prefix: [UInt8]) {
        guard leases.leaseCount > 0 else { return }
        let moment = moment()
        var random = SystemRandom()
        perform(leases.voidLeases(prefix: prefix.span, at: moment, using: &random))
    }

    /// Voids the leases on the partition's keys with this prefix, which were deleted. For `answersLater`, see
    /// `endRefreshLease`.
    func voidLeases(of partition: PartitionID, prefix: [UInt8] = [], answersLater: Bool = false) {
        guard leases.leaseCount > 0 else { return }
        let moment = moment()
        var random = SystemRandom()
        perform(
            leases.voidLeases(at: moment, using: &random) { [seed] in
                $0.hasPrefix(prefix.span) && PartitionID(of: $0.key.span, seed: seed) == partition
            }, answersLater: answersLater)
    }

    func endMovedLeases() {
        let lost = box.primaryEpochsLost.filter { !box.contents.table.isOwn($0) }
        box.primaryEpochsLost = []
        let seed = seed
        perform(leases.voidMovedLeases { lost.contains(PartitionID(of: $0.span, seed: seed)) })
    }

    private func moment() -> RefreshLeases.Moment {
        RefreshLeases.Moment(now: loop.monotonicNow, stamp: stamp())
    }

    /// Performs directives in a loop. Giving up the lease of a client that has left produces more directives, so
    /// recursion could overflow the stack if all of a key's waiters have left.
    private func perform(_ directives: [RefreshLeases.Directive], answersLater: Bool = false) {
        var directives = directives
        var done = 0
        while done < directives.count {
            let directive = directives[done]
            done += 1
            switch directive {
            case .grant(let id, let token): directives += passLease(token, to: id, answersLater)
            case .answerFresh(let id): answer(unpark(id.rawValue), .fresh, answersLater)
            case .answerMiss(let id): answer(unpark(id.rawValue), .miss, answersLater)
            case .answerMoved(let id): answer(unpark(id.rawValue), .moved, answersLater)
            }
        }
        settleLeases()
    }

    private func answer(_ parked: ParkedWaiter?, _ outcome: RefreshOutcome, _ isLater: Bool) {
        guard let parked else { return }
        guard isLater else { return parked.waiter.answer(outcome, on: self) }
        tellLater { $0.answerNow(parked, outcome) }
    }

    /// Delivers a deferred answer. If it grants a lease to a client that has left meanwhile, the lease is given up
    /// instead.
    private func answerNow(_ parked: ParkedWaiter, _ outcome: RefreshOutcome) {
        guard case .granted(let token) = outcome, parked.waiter.isLeaving else {
            return parked.waiter.answer(outcome, on: self)
        }
        parked.waiter.answer(.miss, on: self)
        _ = giveUp(token, parked.key.span)
    }

    /// Passes a lease to a waiter. If that client is leaving, gives the lease up and returns the directives that pass
    /// it on.
    private func passLease(
        _ token: LeaseToken, to id: RefreshLeases.WaiterID, _ answersLater: Bool
    ) -> [RefreshLeases.Directive] {
        guard let waiter = unpark(id.rawValue) else {
            preconditionFailure("the leases name a waiter that nobody has")
        }
        guard waiter.waiter.isLeaving else {
            answer(waiter, .granted(token), answersLater)
            return []
        }
        answer(waiter, .miss, answersLater)
        let moment = moment()
        var random = SystemRandom()
        return (try? leases.giveUp(token, on: waiter.key.span, at: moment, using: &random)) ?? []
    }

    /// Updates the memory charge and the expiry timer after the leases have changed.
    private func settleLeases() {
        updateCharge()
        box.hasLeases = leases.leaseCount > 0
        guard let wakeAt = leases.wakeAt else {
            leaseTimer?.stop()
            return
        }
        let timer = leaseTimer ?? LoopTimer(loop: loop) { [unowned self] in tickLeases() }
        leaseTimer = timer
        let now = loop.monotonicNow
        timer.start(after: wakeAt.since(now))
    }

    private func tickLeases() {
        // A stamp from a wrong clock would stay in the future. With an old one, a lease is at worst void too soon.
        let stamp = box.trustsClock() ? stamp() : box.contents.latestVersion
        let moment = RefreshLeases.Moment(now: loop.monotonicNow, stamp: stamp)
        var random = SystemRandom()
        perform(leases.tick(at: moment, using: &random))
    }
}
