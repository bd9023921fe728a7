import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct AnnouncedRoutesTests {
    @Test func eachChangeOfARouteIsAnnouncedOnce() {
        var routes = AnnouncedRoutes()
        let areAnnounced = [ReplicaRoute.wait, .wait, .full, .full].map {
            routes.update(read: .wait, write: $0, StructureGrant(), isLeaseWanted: false, at: 0)
        }
        #expect(areAnnounced == [true, false, true, false] && routes.isFull)
    }

    @Test(arguments: [true, false]) func aLeaseIsAnnouncedOnlyIfRequestsWaitForIt(isWanted: Bool) {
        var routes = AnnouncedRoutes()
        var open = StructureGrant()
        open.until = 100
        let areAnnounced = [StructureGrant(), open, open].map {
            routes.update(read: .execute, write: .execute, $0, isLeaseWanted: isWanted, at: 0)
        }
        #expect(areAnnounced == [true, isWanted, false])
    }
}
