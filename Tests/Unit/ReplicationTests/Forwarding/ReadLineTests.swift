import Cluster
import Reactor
import Replication
import TestSupport
import Testing

/// Durable rule: order of reads.
struct ReadLineTests {
    private let bench = ForwarderBench()
    private let database = DatabaseID.durableZero.partition!
    private let a = ForwarderBench.a
    private let b = ForwarderBench.b
    private let done = ForwarderBench.done

    /// Three reads of one client are at `a`.
    init() {
        bench.readLine = ReadLine()
        bench.setRoute(.forward([a]), of: database)
        for name in 1...3 { #expect(bench.begin(database, isRead: true, key: UInt64(name)) == [.send(name, to: a)]) }
    }

    private func ends(_ names: Int...) -> [ForwarderBench.Event] { names.map { .finish($0, .answered(done)) } }

    @Test func readsEndInTheirOrder() throws {
        #expect(bench.answer(3, done, by: a).isEmpty)
        #expect(bench.answer(1, done, by: a) == ends(1))
        try bench.forwarder.checkInvariants()
        #expect(bench.answer(2, done, by: a) == ends(2, 3) && bench.forwarder.isEmpty)
    }

    @Test func laterReadsRunAgainBehindOneThatHasRunAgain() throws {
        _ = bench.answer(2, done, by: a) + bench.answer(3, done, by: a)
        #expect(bench.changeRoute(to: .forward([b]), of: database) == [.send(1, to: b)])
        #expect(bench.answer(1, done, by: b) == ends(1) + [.send(2, to: b), .send(3, to: b)])
        try bench.forwarder.checkInvariants()
        #expect(bench.answer(2, done, by: b) + bench.answer(3, done, by: b) == ends(2, 3))
    }

    @Test func aLateAnswerFromBeforeTheRepeatIsNotUsed() {
        #expect(bench.answer(1, .reroute, by: a) + bench.tick(after: 20) == [.send(1, to: a)])
        #expect(bench.answer(1, done, by: a) == ends(1))
        #expect(bench.answer(2, done, by: a).isEmpty, "the third is out of date too")
        #expect(bench.begin(database, isRead: true, key: 4).isEmpty)
        #expect(bench.answer(3, done, by: a) == [2, 3, 4].map { .send($0, to: a) })
        #expect([2, 3, 4].flatMap { bench.answer($0, done, by: a) } == ends(2, 3, 4))
    }

    @Test func theRepeatsEndOnAConnectionThatKeepsSending() throws {
        var away = [2, 3]
        var sendCount = 0
        func follow(_ events: [ForwarderBench.Event]) {
            for case .send(let name, _) in events {
                away.append(name)
                sendCount += 1
            }
        }
        follow(bench.answer(1, .reroute, by: a))
        for step in 0..<300 {
            follow(bench.tick(after: 1) + bench.begin(database, isRead: true, key: UInt64(step)))
            // Reads of a busy key stay for a while, and all others come back in the next step.
            for name in away where (name > 3 && name % 5 != 0) || step % 7 == 6 && step > 20 {
                away.removeAll { $0 == name }
                follow(bench.answer(name, done, by: a))
            }
            try bench.forwarder.checkInvariants()
        }
        #expect(sendCount < 350)
    }

    @Test(arguments: [(true, 1, true), (false, 1, false), (true, 2, false)])
    func onlyANodeWithALineGetsAnswersOutOfOrder(speaksLatest: Bool, hops: UInt8, mayOvertake: Bool) {
        let primary = ForwarderBench()
        primary.setRoute(.execute, of: database)
        _ = primary.link([.init(ForwarderBench.asker, speaksLatest: speaksLatest)])
        _ = primary.begin(database, isRead: true, hops: hops) + primary.ran(1)
        #expect(primary.overtakings == [mayOvertake])
    }

    @Test func aReadThatFailsLetsTheLaterOnesEnd() {
        _ = bench.answer(2, done, by: a)
        let events = bench.tick(after: 5_000)
        let failure = Forwarder.Ending.unanswered(mayStand: false)
        #expect(events == [.finish(1, failure)] + ends(2) + [.finish(3, failure)] && bench.forwarder.isEmpty)
    }

    @Test func anotherClientsReadDoesNotWait() {
        bench.readLine = ReadLine()
        _ = bench.begin(database, isRead: true, key: 4)
        #expect(bench.answer(4, done, by: a) == ends(4))
    }
}
