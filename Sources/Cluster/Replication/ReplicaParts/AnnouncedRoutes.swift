import Reactor

/// The routes that the shell was last told of. The shell parks requests that cannot go anywhere, and tries them
/// again only after `routeChanged`.
///
/// Invariant: every change that could release a parked request is announced once.
struct AnnouncedRoutes: Sendable {
    /// For a read and a write. Nil before the first announcement.
    private var routes: (read: ReplicaRoute, write: ReplicaRoute)?
    private var grant = StructureGrant()
    private var cacheGrant = CacheGrant()
    /// Whether the write route is `full`. Stored, because every step asks.
    private(set) var isFull = false

    /// Returns whether the shell must be told.
    ///
    /// - Parameter isLeaseWanted: requests may be parked until structures can change.
    mutating func update(
        read: ReplicaRoute, write: ReplicaRoute, _ new: StructureGrant, _ cache: CacheGrant = CacheGrant(),
        isLeaseWanted: Bool, at wall: WallTime
    ) -> Bool {
        let access = new.access(at: wall)
        let isAwaited =
            (access != .soon && access != grant.access(at: wall) && isLeaseWanted)
            || (cache.access != .soon && cache != cacheGrant)
        cacheGrant = cache
        grant = new
        if let routes, routes == (read, write), !isAwaited { return false }
        routes = (read, write)
        isFull = write == .full
        return true
    }
}
