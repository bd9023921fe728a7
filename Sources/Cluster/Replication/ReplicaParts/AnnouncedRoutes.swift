/// The routes that the shell was last told of. The shell parks requests that cannot go anywhere, and tries them
/// again only after `routeChanged`.
///
/// Invariant: every change that could release a parked request is announced once.
struct AnnouncedRoutes: Sendable {
    /// For a read and a write. Nil before the first announcement.
    private var routes: (read: ReplicaRoute, write: ReplicaRoute)?
    private var cacheGrant = CacheGrant()
    /// Whether the write route is `full`. Stored, because every step asks.
    private(set) var isFull = false

    /// Returns whether the shell must be told.
    mutating func update(read: ReplicaRoute, write: ReplicaRoute, _ grant: CacheGrant) -> Bool {
        let isAwaited = grant.access != .soon && grant != cacheGrant
        cacheGrant = grant
        if let routes, routes == (read, write), !isAwaited { return false }
        routes = (read, write)
        isFull = write == .full
        return true
    }
}
