import Cluster
import Reactor
import Replication
import TestSupport
import Testing

/// Scripts and batches that could write, and turn out to be clean (durable rule: clean requests).
struct OnlyTryTests {
    private let bench = ForwarderBench()
    private let database = DatabaseID.durableZero.partition!
    private let a = ForwarderBench.a
    private let unlogged = ForwardResult.done(WorkOutcome(bytes: [1], isUnlogged: true))

    private func script() -> [ForwarderBench.Event] { bench.begin(database, isChange: true, key: 1) }

    @Test(arguments: [(true, false, false), (false, false, true), (true, true, true)])
    func onlyACleanChangeOutsideTheLineIsNotLogged(isClean: Bool, fitsLine: Bool, isLogged: Bool) {
        (bench.areClean, bench.fitsLine) = (isClean, fitsLine)
        bench.setRoute(.execute, of: database)
        _ = script() + bench.ran(1)
        #expect(bench.commits.count == (isLogged ? 1 : 0))
        #expect(bench.end(1, .held(copies: 1)) == [.finish(1, .answered(isLogged ? ForwarderBench.done : unlogged))])
    }

    @Test func aPeersChangeIsLoggedUnlessItIsTheOnlyTry() {
        bench.areClean = true
        bench.setRoute(.execute, of: database)
        _ = bench.begin(database, isChange: true, hops: 1) + bench.ran(1)
        #expect(bench.commits.count == 1)
    }

    @Test(arguments: [true, false]) func thePreviousReleaseIsNotTold(speaksLatest: Bool) {
        bench.setRoute(.forward([a]), of: database)
        _ = bench.link([.init(a, speaksLatest: speaksLatest)]) + script()
        #expect(bench.heads[1]?.isOnlyTry == speaksLatest)
        #expect(bench.answer(1, unlogged, by: a) == [.finish(1, .answered(unlogged))])
    }

    @Test func afterASecondTryOnlyALoggedAnswerCounts() {
        bench.setRoute(.forward([a]), of: database)
        _ = bench.link([.init(a)]) + script()
        #expect(bench.lose(a) + bench.tick(after: 20) == [.send(1, to: a)])
        #expect(bench.heads[1]?.isOnlyTry == false)
        #expect(bench.answer(1, unlogged, by: a).isEmpty)
        #expect(bench.answer(1, ForwarderBench.done, by: a).count == 1)
    }
}
