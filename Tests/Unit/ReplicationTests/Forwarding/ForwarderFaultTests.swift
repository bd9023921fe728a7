import Cluster
import Replication
import TestSupport
import Testing

/// The forwarder while contents may be missing, or a node is slow.
struct ForwarderFaultTests {
    private func hiding() -> ForwarderBench {
        let bench = ForwarderBench()
        bench.setRoute(.execute)
        (bench.mayLackEntries, bench.needsContents) = (true, true)
        return bench
    }

    /// Cache rule: majority lease. On a slow link, each lease has ended by the time its grant arrives.
    @Test(arguments: [0, 1] as [UInt8]) func aRequestWaitsForALeaseThatCoversItsArrival(hops: UInt8) {
        let bench = ForwarderBench()
        bench.setRoute(.execute)
        let arrival = bench.moment
        bench.cacheAccess = { _ in .soon }
        #expect(!bench.forwarder.mayRead(ForwarderBench.partition))
        #expect(bench.begin(isRead: true, hops: hops).isEmpty && bench.tick(after: 500).isEmpty)
        bench.cacheAccess = { $0.monotonic == arrival.monotonic ? .open : .soon }
        #expect(bench.changeRoute(to: nil) == [.execute(1)])
    }

    /// Cache rule: minorities.
    @Test func aPrimaryInAMinorityRefusesAtOnce() {
        let bench = ForwarderBench()
        bench.setRoute(.execute)
        bench.cacheAccess = { _ in .noMajority }
        #expect(bench.begin(isChange: true) == [.finish(1, .answered(.refused(.noMajority)))])
    }

    /// Cache rule: hidden entries.
    @Test func aRefusalWhileEntriesAreHiddenNamesTheAbsentNodes() {
        let bench = hiding()
        #expect(!bench.forwarder.mayRead(ForwarderBench.partition))
        _ = bench.link([.init(ForwarderBench.asker)], absent: [ForwarderBench.c])
        #expect(bench.begin(isChange: true) == [.finish(1, .copiesMissing([ForwarderBench.c]))])
        _ = bench.begin(isChange: true, hops: 1)
        #expect(bench.answers == [.refused(.copiesMissing)])
        bench.needsContents = false
        #expect(bench.begin(isChange: true) == [.execute(3)])
    }

    @Test func aRefusedRetryMayStillStand() {
        let bench = hiding()
        bench.setRoute(.forward([ForwarderBench.a]))
        #expect(bench.begin(isChange: true) == [.send(1, to: ForwarderBench.a)])
        #expect(bench.changeRoute(to: .execute) == [.finish(1, .unanswered(mayStand: true))])
    }

    /// Cache rule: heavy commands.
    @Test(arguments: [true, false]) func heavyWorkGoesToOneNodeOnly(isRead: Bool) {
        let (bench, a, b) = (ForwarderBench(), ForwarderBench.a, ForwarderBench.b)
        bench.isHeavy = true
        bench.setRoute(.forward([a]))
        #expect(bench.begin(isRead: isRead, isChange: !isRead) == [.send(1, to: a)])
        #expect(bench.tick(after: 501).isEmpty)
        #expect(bench.begin(isRead: isRead, isChange: !isRead) == [.send(2, to: a)])
        #expect(bench.changeRoute(to: .forward([b])).isEmpty)
        #expect(bench.lose(a) == [.finish(1, .unanswered(mayStand: !isRead))])
        #expect(bench.tick(after: 20) == [.send(2, to: b)], "the second cannot have stalled that node")
    }
}
