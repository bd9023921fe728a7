import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

struct EvictorTests {
    @Test func aKeyThatReturnsSoonGoesToTheMainQueueOnce() {
        var evictor = Evictor(.evict)
        let (evicted, other): (UInt64, UInt64) = (0x1234_5678_9ABC_DEF0, 0x0FED_CBA9_8765_4321)
        evictor.noteEvictionFromSmall(of: evicted, evictableCount: 1_000)
        let areKnown = [
            evictor.noteInsertion(of: other), evictor.noteInsertion(of: evicted), evictor.noteInsertion(of: evicted),
        ]
        #expect(areKnown == [false, true, false])
    }

    @Test func theMainQueueIsBarrenAfterAWholeRoundOfSkips() {
        var evictor = Evictor(.evict)
        var areBarren: [Bool] = []
        for isSkipped in [true, true, false] {
            evictor.noteCandidate(isSkipped: isSkipped)
            areBarren.append(evictor.isMainBarren(mainCount: 2, foreignCount: 0))
        }
        areBarren.append(evictor.isMainBarren(mainCount: 2, foreignCount: 2))
        #expect(areBarren == [false, true, false, true])
    }
}
