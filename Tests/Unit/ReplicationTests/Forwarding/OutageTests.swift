import Cluster
import Reactor
import Replication
import TestSupport
import Testing

/// Durable rules: hang-ups, silence.
struct OutageTests {
    private let bench = ForwarderBench()
    private let database = DatabaseID.durableZero.partition!
    private let a = ForwarderBench.a
    private let b = ForwarderBench.b
    private let hasHungUp = Monitor(false)
    private let silent = ForwardResult.refused(.logSilent)

    init() {
        bench.client = ClientPresence { [hasHungUp] in hasHungUp.now }
        bench.fitsLine = true
        bench.setRoute(.execute, of: database.home)
        _ = bench.link([.init(a), .init(b), .init(ForwarderBench.asker)])
    }

    private func hangUp() { hasHungUp.withLock { $0 = true } }

    private func push(hops: UInt8 = 0, isPatient: Bool = true) -> [ForwarderBench.Event] {
        bench.begin(database, isChange: true, key: 1, hops: hops, isPatient: isPatient)
    }

    private func wait(_ time: UInt64) -> [ForwarderBench.Event] {
        (0..<time / 20).flatMap { _ in bench.tick(after: 20) }
    }

    // MARK: Hang-ups

    @Test(arguments: [(400, true), (600, false)])
    func onlyALongWaitForALoadDropsACommand(time: UInt64, runs: Bool) {
        bench.durableAccess = .unserved
        #expect((push() + wait(time)).isEmpty)
        hangUp()
        bench.durableAccess = .served
        let events = bench.changeRoute(to: .execute, of: database)
        #expect(events == [runs ? .execute(1) : .finish(1, .unanswered(mayStand: false))])
    }

    @Test func aClientThatWaitsLosesNothing() {
        bench.durableAccess = .unserved
        #expect((push() + wait(3_000)).isEmpty)
        #expect(bench.changeRoute(to: .forward([a]), of: database) == [.send(1, to: a)])
    }

    @Test func aWaitForTheBacklogDoesNotCount() {
        hangUp()
        #expect((push() + wait(3_000)).isEmpty)
        #expect(bench.changeRoute(to: .execute, of: database) == [.execute(1)])
    }

    @Test func laterCommandsGoWithADroppedOne() {
        bench.durableAccess = .unserved
        _ = push() + wait(600) + push()
        hangUp()
        let events = bench.changeRoute(to: .forward([a]), of: database) + push()
        #expect(events == (1...3).map { .finish($0, .unanswered(mayStand: false)) })
    }

    @Test func aTryAtASilentPrimaryIsNotSentAgain() {
        bench.setRoute(.forward([a]), of: database)
        _ = push() + wait(3_000)
        hangUp()
        bench.setRoute(.forward([b]), of: database)
        #expect(bench.lose(a) + wait(20) == [.finish(1, .unanswered(mayStand: true))])
    }

    @Test func aLongSyncBeforeAHandoverDoesNotCount() {
        bench.setRoute(.forward([a]), of: database)
        hangUp()
        _ = push() + wait(3_000)
        bench.setRoute(.forward([b]), of: database)
        #expect(bench.answer(1, .reroute, by: a) + wait(20) == [.send(1, to: b)])
    }

    @Test(arguments: [(DurableAccess.unserved, true, true), (.unserved, false, false), (.served, true, false)])
    func aPrimaryHandsBackWhatWaitsForItsLoad(access: DurableAccess, speaksLatest: Bool, isHandedBack: Bool) {
        bench.durableAccess = access
        _ = bench.link([.init(ForwarderBench.asker, speaksLatest: speaksLatest)]) + push(hops: 1) + wait(220)
        #expect(bench.answers == (isHandedBack ? [.early] : []))
    }

    // MARK: Silence

    @Test func aPatientWriteOutlastsASilenceWhileReadsGoOn() throws {
        bench.durableAccess = .silent
        bench.setRoute(.execute, of: database)
        #expect((push() + push() + wait(23_000)).isEmpty)
        #expect(bench.begin(database, isRead: true, key: 2, isPatient: true) == [.execute(3)])
        try bench.forwarder.checkInvariants()

        bench.durableAccess = .served
        #expect(wait(20) == [.execute(1), .execute(2)])
    }

    @Test(arguments: [true, false]) func aWriteEndsWithItsPatienceOrItsDeadline(isPatient: Bool) {
        bench.durableAccess = .silent
        bench.setRoute(.execute, of: database)
        #expect((push(isPatient: isPatient) + wait(isPatient ? 60_000 : 4_900)).isEmpty)
        #expect(wait(5_000) == [.finish(1, .unanswered(mayStand: false))])
    }

    @Test(arguments: [true, false]) func aSilentPrimaryHandsWritesBackAndParksNone(speaksLatest: Bool) {
        bench.durableAccess = .silent
        bench.setRoute(.execute, of: database)
        _ = bench.link([.init(ForwarderBench.asker, speaksLatest: speaksLatest)]) + push() + push(hops: 1)
        #expect(bench.answers == [speaksLatest ? .refused(.logSilent) : .early])
        #expect(bench.begin(database, isRead: true, hops: 1) == [.execute(3)])
    }

    @Test func aRepeatOfAWriteThatHasRunWaitsForItsRecord() {
        (bench.durableAccess, bench.remembered) = (.silent, .done(outcome: [0, 1]))
        bench.setRoute(.execute, of: database)
        _ = push(hops: 1)
        #expect(bench.answers.isEmpty && bench.commits.count == 1)
    }

    @Test func onlyOneWriteAtATimeProbesASilentPeer() throws {
        bench.setRoute(.forward([a]), of: database)
        _ = push() + push() + bench.answer(1, silent, by: a) + bench.answer(2, silent, by: a)
        for _ in 0..<230 {
            #expect(wait(100) == [.send(1, to: a)])
            _ = bench.answer(1, silent, by: a)
        }
        #expect(bench.begin(database, isRead: true, key: 2, isPatient: true) == [.send(3, to: a)])

        #expect(wait(100) == [.send(1, to: a)])
        #expect(try #require(bench.heads[1]).deadline > bench.moment.wall + 4_000)
        let done = ForwarderBench.done
        #expect(bench.answer(1, done, by: a) == [.finish(1, .answered(done)), .send(2, to: a)])
    }

    @Test func aWriteThatWaitsForASilentLogIsDroppedWithItsClient() {
        bench.durableAccess = .silent
        bench.setRoute(.execute, of: database)
        _ = push() + wait(5_000)
        hangUp()
        #expect(wait(20) == [.finish(1, .unanswered(mayStand: false))])
    }
}
