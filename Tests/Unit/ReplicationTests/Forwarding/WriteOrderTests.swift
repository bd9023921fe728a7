import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

/// One node's pipelined writes take effect in sending order, whatever happens on their way.
struct WriteOrderTests {
    private typealias Bench = ForwarderBench

    /// The longest fault lasts 700 ms, and a second later all must be calm.
    private func expectRecovery(_ run: OrderRun, faultsEndIn rest: Interval = 700) {
        run.pass(rest + 1_000)
        let calmAt = run.now
        run.pass(500)
        run.pass(5_100, isStreaming: false)
        #expect(run.violation == nil)
        #expect(run.bouncedAt <= calmAt)
        #expect(run.calls.count { $0.sentAt > calmAt && $0.seen == nil } == 0)
        #expect(run.nodes.allSatisfy { $0.forwarder.isEmpty })
    }

    @Test(.optimisedOnly, arguments: 1...100 as ClosedRange<UInt64>)
    func randomFaultsReorderNothing(seed: UInt64) {
        let run = OrderRun(seed: seed)
        run.pass(3_000, hasFaults: true)
        expectRecovery(run)
    }

    @Test func theSameFaultsReorderWritesIfPredecessorsAreIgnored() {
        let run = OrderRun(seed: 1, ignoresPredecessors: true)
        run.pass(3_000, hasFaults: true)
        run.pass(2_000, isStreaming: false)
        #expect(run.violation != nil)
    }

    @Test(arguments: 1...9 as ClosedRange<UInt64>)
    func aLongOutageEndsWithItsCause(seed: UInt64) {
        let run = OrderRun(seed: seed)
        let time = Interval(milliseconds: run.draw(4_000...8_000))
        if seed % 3 == 0 {
            run.nodes[0].hindrance = (.wait, run.now + time)
        } else {
            run.nodes[0].pausedUntil = run.now + time
        }
        run.pass(time)
        for partition in OrderRun.partitions where seed % 3 == 1 { run.move(partition, to: 1) }
        expectRecovery(run, faultsEndIn: seed % 3 == 1 ? 300 : 0)
    }

    @Test(.optimisedOnly) func aBacklogOf50000RequestsKeepsItsOrder() {
        let run = OrderRun(seed: 1)
        run.nodes[0].hindrance = (.wait, run.now + 600)
        for _ in 0..<50 {
            run.pass(10)
            for _ in 0..<1_000 { run.nodes[1].submit(to: Bench.partition, isChange: true) }
        }
        expectRecovery(run, faultsEndIn: 100)
        #expect(run.calls.count { $0.seen == nil } == 0)
    }

    private func twoChangesAtAPeer() -> Bench {
        let bench = Bench()
        bench.fitsLine = true
        bench.setRoute(.forward([Bench.a]))
        for _ in 1...2 { _ = bench.begin(isChange: true, key: 1) }
        return bench
    }

    @Test func aChangeThatCameBackWaitsForLaterOnesAndEarlyIsNoTry() {
        let bench = twoChangesAtAPeer()
        #expect(bench.heads[1]?.after == nil)
        #expect(bench.heads[2]?.after?.id == bench.heads[1]?.id)
        #expect(bench.unsent(1, to: Bench.a) + bench.tick(after: 100) == [])
        #expect(bench.answer(2, .early, by: Bench.a) == [])
        #expect(bench.tick(after: 5_000) == [1, 2].map { .finish($0, .unanswered(mayStand: false)) })
    }

    @Test func aChangeThatWasPassedOverAsLateIsNotTriedAgain() {
        let bench = twoChangesAtAPeer()
        #expect(bench.answer(1, .reroute, by: Bench.a) + bench.tick(after: 4_100) == [])
        #expect(bench.answer(2, Bench.done, by: Bench.a) == [.finish(2, .answered(Bench.done))])
        #expect(bench.changeRoute(to: .execute) == [.finish(1, .unanswered(mayStand: true))])
    }
}
