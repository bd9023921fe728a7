import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct AnnouncedRoutesTests {
    @Test func eachChangeOfARouteIsAnnouncedOnce() {
        var routes = AnnouncedRoutes()
        let areAnnounced = [ReplicaRoute.wait, .wait, .full, .full].map {
            routes.update(read: .wait, write: $0, CacheGrant())
        }
        #expect(areAnnounced == [true, false, true, false] && routes.isFull)
    }
}
