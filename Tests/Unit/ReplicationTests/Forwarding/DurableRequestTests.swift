import Cluster
import Reactor
import Replication
import TestSupport
import Testing

/// Requests for a durable database wait for their fate (durable rules: patience, long responses).
struct DurableRequestTests {
    private let bench = ForwarderBench()
    private let database = DatabaseID.durableZero.partition!
    private let a = ForwarderBench.a
    private let b = ForwarderBench.b
    private let asker = ForwarderBench.asker

    private func pop(hops: UInt8 = 0, isPatient: Bool = true) -> [ForwarderBench.Event] {
        bench.begin(database, isChange: true, key: 1, hops: hops, isPatient: isPatient)
    }

    private func sendToA() {
        _ = bench.link([.init(a), .init(b)])
        bench.setRoute(.forward([a]), of: database)
        #expect(pop() == [.send(1, to: a)])
    }

    @Test func aSingleNodeWaitsAsLongAsItsDiskTakes() {
        bench.isAlone = true
        bench.setRoute(.execute, of: database)
        #expect(pop() == [.execute(1)] && bench.ran(1).isEmpty && bench.tick(after: 600_000).isEmpty)
        #expect(bench.end(1, .held(copies: 1)) == [.finish(1, .answered(ForwarderBench.done))])
    }

    @Test(arguments: [true, false]) func aClusterWaitsAMinuteAndHTTPOnlyUntilItsDeadline(isPatient: Bool) {
        bench.setRoute(.execute, of: database)
        #expect(pop(isPatient: isPatient) == [.execute(1)] && bench.ran(1).isEmpty)
        #expect(bench.tick(after: isPatient ? 59_999 : 4_999).isEmpty)
        #expect(bench.tick(after: 1) == [.finish(1, .unanswered(mayStand: true))])
    }

    @Test func theCacheKnowsNoPatience() {
        bench.setRoute(.execute)
        _ = bench.begin(isChange: true, isPatient: true)
        #expect(bench.tick(after: 5_000) == [.finish(1, .unanswered(mayStand: true))])
    }

    @Test func theDeadlineStillStopsFurtherTries() {
        sendToA()
        #expect(bench.heads[1]?.patience == ForwardDeadline.patience && bench.tick(after: 20_000).isEmpty)
        bench.setRoute(.forward([b]), of: database)
        #expect(bench.lose(a) + bench.tick(after: 20) == [.finish(1, .unanswered(mayStand: true))])
    }

    @Test func aSenderWaitsOnlyWhileItsPrimaryIsLinked() {
        sendToA()
        #expect(bench.link([.init(a, isSuspect: true)]).isEmpty && bench.tick(after: 20_000).isEmpty)
        #expect(bench.link([]) + bench.tick(after: 20) == [.finish(1, .unanswered(mayStand: true))])
    }

    @Test(arguments: [true, false]) func aPatientPeerAlwaysGetsAnAnswer(hasRun: Bool) {
        bench.setRoute(.execute, of: database.home)
        bench.setRoute(hasRun ? .execute : .wait, of: database)
        if !pop(hops: 1).isEmpty { _ = bench.ran(1) }
        _ = bench.tick(after: 5_000)
        #expect(bench.answers == (hasRun ? [] : [.refused(.late)]) && bench.forwarder.owesAnswers == hasRun)
        _ = bench.tick(after: 55_000)
        #expect(bench.answers == [hasRun ? .reroute : .refused(.late)] && !bench.forwarder.owesAnswers)
    }

    @Test func aRequestThatHasOnlyWaitedComesBackAsUntried() {
        #expect(pop(hops: 1).isEmpty)
        _ = bench.tick(after: 200)
        #expect(bench.answers == [.early])
    }

    @Test(arguments: [true, false]) func aChangeStaysWithItsOldPrimary(isSuccessorHere: Bool) {
        bench.fitsLine = true
        sendToA()
        #expect(bench.changeRoute(to: isSuccessorHere ? .execute : .forward([b]), of: database).isEmpty)
        #expect(pop() == (isSuccessorHere ? [] : [.send(2, to: b)]) && bench.tick(after: 100).isEmpty)
        #expect(bench.answer(1, ForwarderBench.done, by: a) == [.finish(1, .answered(ForwarderBench.done))])
        #expect(bench.tick(after: 20) == (isSuccessorHere ? [.execute(2)] : []))
    }

    @Test func itIsTakenBackOnceThatNodeFallsSilent() {
        sendToA()
        #expect(bench.changeRoute(to: .forward([b]), of: database).isEmpty)
        #expect(bench.link([.init(a, isSuspect: true), .init(b)]) == [.send(1, to: b)])
    }

    @Test func anOldPrimaryRelaysNothingToItsSender() {
        bench.setRoute(.forward([asker]), of: database)
        #expect(pop(hops: 1) == [.finish(1, .answered(.reroute))] && bench.answers == [.early])
    }

    @Test func anOlderNodesRefusalDoesNotHideAnEarlierTry() {
        sendToA()
        bench.setRoute(.forward([b]), of: database)
        #expect(bench.lose(a) + bench.tick(after: 20) == [.send(1, to: b)])
        #expect(bench.answer(1, .refused(.unreadable), by: b) == [.finish(1, .unanswered(mayStand: true))])
    }
}
