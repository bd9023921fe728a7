import Testing

@testable import Reactor

@Suite struct LoopTaskTests {
    private static let loopSet = try! LoopSet(count: 2)

    @Test func gatheredResultsAreInTheOrderOfTheItemsThoughTheyEndInAnother() async {
        let loop = Self.loopSet.loops[0]
        let results = await loop.gather([30, 1, 15]) { turns in
            for _ in 0..<turns { await Task.yield() }
            return turns
        }
        #expect(results == [30, 1, 15])
    }

    @Test func aTaskComesBackToItsLoopFromACallOnAnother() async {
        let places = await Self.loopSet.gather { loop in
            let other = Self.loopSet.loops[1 - loop.index]
            let there = await other.call { EventLoop.current?.index }
            await awaitCallback { done in other.execute { done(()) } }
            return [there, EventLoop.current?.index]
        }
        #expect(places == [[1, 0], [0, 1]])
    }
}
