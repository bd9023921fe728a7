import Cluster
import Replication
import TestSupport
import Testing

/// A forwarder, its routes, and what it has asked for.
struct ForwarderBench {
    static let (a, b, c) = (NodeID("a")!, NodeID("b")!, NodeID("c")!)
    static let partition = PartitionID(rawValue: 5)

    var forwarder = Forwarder()
    var routes: [PartitionID: (read: ReplicaRoute, write: ReplicaRoute)] = [:]
    var now: UInt64 = 1_000
    private var count: UInt64 = 0

    mutating func setRoute(_ route: ReplicaRoute, of partition: PartitionID = partition) {
        routes[partition] = (route, route)
    }

    var router: Forwarder.Router {
        { [routes] partition, isRead, _ in
            let found = routes[partition] ?? (.wait, .wait)
            return isRead ? found.read : found.write
        }
    }

    /// Directives of a new request, which has the next number.
    mutating func begin(
        _ partition: PartitionID = partition, isRead: Bool = false, isChange: Bool = false, key: UInt64? = nil,
        hops: UInt8 = 0, bytes: Int = 10, time: UInt64 = 5_000
    ) -> [Forwarder.Directive] {
        count += 1
        return begin(
            as: count, partition, isRead: isRead, isChange: isChange, key: key, hops: hops, bytes: bytes,
            time: time)
    }

    mutating func begin(
        as count: UInt64, _ partition: PartitionID = partition, isRead: Bool = false, isChange: Bool = false,
        key: UInt64? = nil, hops: UInt8 = 0, bytes: Int = 10, time: UInt64 = 5_000
    ) -> [Forwarder.Directive] {
        let head = RequestHead(
            partition: partition, id: WriteID(high: 1, low: count), issuedAt: 1, deadline: 2, isRead: isRead, hops: hops
        )
        return forwarder.begin(
            number(count), head, isChange: isChange, key: key, bytes: bytes, deadline: now + time, now: now,
            route: router)
    }

    func number(_ count: UInt64) -> ForwardNumber { ForwardNumber(loop: 0, count: count) }

    mutating func answer(_ count: UInt64, _ result: ForwardResult, by peer: NodeID) -> [Forwarder.Directive] {
        forwarder.answered(
            ForwardedAnswer(number: number(count), result: result), by: peer, now: now, route: router)
    }

    mutating func executed(_ count: UInt64, _ result: ForwardResult = Self.done) -> [Forwarder.Directive] {
        forwarder.executed(number(count), result, now: now, route: router)
    }

    mutating func lose(_ peer: NodeID) -> [Forwarder.Directive] {
        forwarder.lost(peer, now: now, route: router)
    }

    mutating func changeRoute(
        to route: ReplicaRoute, of partition: PartitionID = partition
    ) -> [Forwarder.Directive] {
        setRoute(route, of: partition)
        return forwarder.routeChanged(partition, now: now, route: router)
    }

    mutating func tick(after time: UInt64) -> [Forwarder.Directive] {
        now += time
        return forwarder.tick(now: now, route: router)
    }

    static let done = ForwardResult.done(WorkOutcome(bytes: [1]))
}

struct ForwarderTests {
    private typealias Bench = ForwarderBench
    private let a = ForwarderBench.a
    private let b = ForwarderBench.b
    private let c = ForwarderBench.c

    @Test func primaryDoesItItself() {
        var bench = Bench()
        bench.setRoute(.execute)
        #expect(bench.begin() == [.execute(bench.number(1))])
        #expect(bench.executed(1) == [.finish(bench.number(1), .answered(Bench.done))])
        #expect(bench.forwarder.isEmpty && bench.forwarder.bytes == 0)
    }

    /// "Nothing was done" would have a counter raised twice.
    @Test(arguments: [ReplicaRoute.full, .execute]) func whatSomebodyMayHaveDoneIsNotSaidToBeUndone(
        _ route: ReplicaRoute
    ) {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        #expect(bench.begin(isChange: true) == [.send(bench.number(1), to: a)])
        #expect(bench.lose(a).isEmpty)
        var directives = bench.changeRoute(to: route)
        if route == .execute { directives = bench.executed(1, .refused(.late)) }
        #expect(directives == [.finish(bench.number(1), .unanswered(mayStand: true))])
    }

    @Test func othersAskThePrimaryAndPassOnItsAnswer() {
        var bench = Bench()
        bench.setRoute(.forward([a, b]))
        #expect(bench.begin() == [.send(bench.number(1), to: a)])
        #expect(bench.answer(1, Bench.done, by: b).isEmpty, "an answer of somebody else")
        #expect(bench.answer(1, Bench.done, by: a) == [.finish(bench.number(1), .answered(Bench.done))])
        #expect(bench.answer(1, Bench.done, by: a).isEmpty, "a second answer")
    }

    @Test func requestsForOnePartitionAreBegunInTheirOrder() {
        var bench = Bench()
        bench.setRoute(.wait)
        #expect(bench.begin().isEmpty)
        bench.setRoute(.execute)
        #expect(bench.begin(isRead: true).isEmpty, "one before it is parked")
        #expect(!bench.forwarder.isIdle(Bench.partition))
        #expect(
            bench.changeRoute(to: .execute) == [.execute(bench.number(1)), .execute(bench.number(2))])
        #expect(bench.forwarder.isIdle(Bench.partition))
    }

    /// Or it would show a write that its client sent after it.
    @Test func aReadThatWasAskedAnotherWayBeforeKeepsItsPlace() {
        var bench = Bench()
        bench.setRoute(.wait)
        #expect(bench.begin(as: 2).isEmpty && bench.begin(as: 5).isEmpty)
        #expect(bench.begin(as: 4, isRead: true).isEmpty && bench.begin(as: 1, isRead: true).isEmpty)
        #expect(bench.changeRoute(to: .execute) == [1, 2, 4, 5].map { .execute(bench.number($0)) })
    }

    /// The old primary may have done the change when the read is asked again.
    @Test func changesWaitForReadsOfTheirKeyThatAreElsewhere() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        #expect(bench.begin(isRead: true, key: 7) == [.send(bench.number(1), to: a)])
        #expect(bench.begin(isRead: true, key: 7) == [.send(bench.number(2), to: a)])
        #expect(bench.begin(isChange: true, key: 7).isEmpty)
        #expect(bench.begin(isRead: true, key: 7).isEmpty, "it is to show the change")
        #expect(bench.answer(1, Bench.done, by: a) == [.finish(bench.number(1), .answered(Bench.done))])
        #expect(bench.changeRoute(to: .forward([b])) == [.send(bench.number(2), to: b)])
        #expect(
            bench.answer(2, Bench.done, by: b) == [
                .finish(bench.number(2), .answered(Bench.done)), .send(bench.number(3), to: b),
                .send(bench.number(4), to: b),
            ])
        #expect(bench.begin(isChange: true, key: 7).isEmpty)
        #expect(bench.lose(b) == [])
        #expect(
            bench.changeRoute(to: .execute) == [
                .execute(bench.number(3)), .execute(bench.number(4)), .execute(bench.number(5)),
            ])
    }

    @Test func changesWaitForReadsThatWentAnotherWay() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        for _ in 0..<2 { bench.forwarder.readHasLeft(7) }
        #expect(bench.begin(isChange: true, key: 7).isEmpty)
        #expect(bench.begin(isChange: true, key: 8).isEmpty, "it is behind one that waits")
        #expect(!bench.forwarder.isDue)
        bench.forwarder.readHasEnded(7, in: Bench.partition)
        #expect(!bench.forwarder.isDue)
        bench.forwarder.readHasEnded(7, in: Bench.partition)
        #expect(bench.forwarder.isDue)
        #expect(
            bench.forwarder.resume(now: bench.now, route: bench.router) == [
                .send(bench.number(1), to: a), .send(bench.number(2), to: a),
            ])
        // It was begun: reads that are away now were asked after it.
        bench.forwarder.readHasLeft(7)
        _ = bench.lose(a)
        #expect(bench.changeRoute(to: .forward([b])) == [.send(bench.number(1), to: b), .send(bench.number(2), to: b)])
    }

    /// Not for other keys, nor for clients who wait for each answer, nor for long for a node that says nothing.
    @Test func changesWaitForNothingElse() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin(isRead: true)
        _ = bench.begin(isRead: true, key: 7, hops: 1)
        _ = bench.begin(isRead: true, key: 8)
        #expect(bench.begin(isChange: true, key: 7) == [.send(bench.number(4), to: a)])
        #expect(bench.begin(isChange: true) == [.send(bench.number(5), to: a)])
        _ = bench.begin(isRead: true, key: 7, time: 100)
        #expect(bench.begin(isChange: true, key: 7).isEmpty)
        #expect(
            bench.tick(after: 100) == [
                .finish(bench.number(6), .unanswered(mayStand: false)), .send(bench.number(7), to: a),
            ])
    }

    /// Reads behind a change that is given up are not forgotten with it.
    @Test func whatIsBehindAChangeGoesOnWithoutIt() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        bench.forwarder.readHasLeft(7)
        _ = bench.begin(isChange: true, key: 7, time: 30)
        #expect(bench.begin(isRead: true, key: 7).isEmpty)
        #expect(bench.tick(after: 20).isEmpty)
        #expect(bench.tick(after: 10) == [.finish(bench.number(1), .unanswered(mayStand: false))])
        #expect(bench.tick(after: 10) == [.send(bench.number(2), to: a)])
    }

    @Test func partitionsDoNotWaitForEachOther() {
        var bench = Bench()
        let other = PartitionID(rawValue: 6)
        bench.setRoute(.execute, of: other)
        #expect(bench.begin().isEmpty)
        #expect(bench.begin(other) == [.execute(bench.number(2))])
    }

    @Test func whatALostNodeHadIsSentToTheNextWithTheSameNumber() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin()
        _ = bench.begin()
        bench.setRoute(.wait)
        #expect(bench.lose(a).isEmpty)
        #expect(
            bench.changeRoute(to: .forward([b])) == [.send(bench.number(1), to: b), .send(bench.number(2), to: b)])
        #expect(bench.forwarder.mayStand(bench.number(1)))
        #expect(bench.answer(1, Bench.done, by: a).isEmpty, "what the lost node says comes too late")
        #expect(bench.answer(1, Bench.done, by: b) == [.finish(bench.number(1), .answered(Bench.done))])
    }

    @Test func whatDidNotLeaveWasNotDone() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin(time: 10)
        _ = bench.begin()
        #expect(
            bench.forwarder.unsent([bench.number(1)], to: a, now: bench.now, route: bench.router).isEmpty)
        #expect(bench.forwarder.unsent([bench.number(2)], to: b, now: bench.now, route: bench.router).isEmpty)
        #expect(
            bench.tick(after: 10) == [.finish(bench.number(1), .unanswered(mayStand: false))])
        #expect(bench.answer(2, Bench.done, by: a) == [.finish(bench.number(2), .answered(Bench.done))])
    }

    @Test func whoIsSentAwayTriesAgainAfterAWhile() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin()
        #expect(bench.answer(1, .reroute, by: a).isEmpty)
        #expect(bench.tick(after: Forwarder.Limits.retryTime - 1).isEmpty)
        #expect(bench.tick(after: 1) == [.send(bench.number(1), to: a)])
    }

    @Test func writeOfALostReignIsTriedAgain() {
        var bench = Bench()
        bench.setRoute(.execute)
        _ = bench.begin()
        #expect(!bench.forwarder.mayStand(bench.number(1)))
        bench.setRoute(.forward([b]))
        #expect(bench.executed(1, .reroute).isEmpty)
        #expect(bench.changeRoute(to: .forward([b])) == [.send(bench.number(1), to: b)])
        #expect(bench.forwarder.mayStand(bench.number(1)))
    }

    @Test func newPrimaryDoesFirstWhatItHadSentToTheOldOne() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin()
        #expect(bench.changeRoute(to: .execute) == [.execute(bench.number(1))])
        #expect(bench.answer(1, Bench.done, by: a).isEmpty)
    }

    @Test func readsOfASuspectPrimaryGoToACopyAndWritesWait() {
        var bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin(isRead: true)
        _ = bench.begin()
        bench.routes[Bench.partition] = (.forward([b]), .forward([a]))
        #expect(
            bench.forwarder.routeChanged(Bench.partition, now: bench.now, route: bench.router)
                == [.send(bench.number(1), to: b)])
        bench.routes[Bench.partition] = (.read, .wait)
        #expect(
            bench.forwarder.routeChanged(Bench.partition, now: bench.now, route: bench.router)
                == [.execute(bench.number(1))])
    }

    @Test func nobodyIsWaitedForPastTheDeadline() {
        var bench = Bench()
        bench.setRoute(.wait)
        _ = bench.begin(time: 100)
        bench.setRoute(.forward([a]), of: PartitionID(rawValue: 6))
        _ = bench.begin(PartitionID(rawValue: 6), time: 100)
        _ = bench.begin(PartitionID(rawValue: 6), isRead: true, time: 100)
        bench.setRoute(.execute, of: PartitionID(rawValue: 7))
        _ = bench.begin(PartitionID(rawValue: 7), time: 100)
        #expect(bench.tick(after: 99).isEmpty)
        #expect(
            bench.tick(after: 1) == [
                .finish(bench.number(1), .unanswered(mayStand: false)),
                .finish(bench.number(2), .unanswered(mayStand: true)),
                .finish(bench.number(3), .unanswered(mayStand: false)),
                .finish(bench.number(4), .unanswered(mayStand: true)),
            ])
        #expect(bench.executed(4).isEmpty)
        #expect(bench.forwarder.isEmpty && bench.forwarder.bytes == 0)
    }

    /// A loop that was late hears of a new route before it looks at the time.
    @Test func nothingIsBegunPastItsDeadline() {
        var bench = Bench()
        bench.setRoute(.wait)
        _ = bench.begin(time: 100)
        bench.now += 100
        #expect(bench.changeRoute(to: .execute) == [.finish(bench.number(1), .unanswered(mayStand: false))])
    }

    /// Cache rule 16: its outcome is known for a second longer, and a try after that could do it once more.
    @Test func changesAreNotTriedForLongerThanTheirOutcomeIsKnown() {
        var bench = Bench()
        #expect(bench.begin(isChange: true, time: 60_000) == [])
        #expect(bench.begin(isChange: false, time: 60_000) == [])
        // Waiting for a primary costs nothing of the time, since nobody can have done it.
        #expect(bench.tick(after: 20_000) == [])
        #expect(
            bench.changeRoute(to: .forward([a])) == [.send(bench.number(1), to: a), .send(bench.number(2), to: a)])
        let begun = bench.now
        #expect(bench.forwarder.deadline(of: bench.number(1)) == begun + ForwardDeadline.changeTimeMax)
        #expect(bench.tick(after: ForwardDeadline.changeTimeMax - 1) == [])
        #expect(bench.tick(after: 1) == [.finish(bench.number(1), .unanswered(mayStand: true))])
        #expect(bench.forwarder.deadline(of: bench.number(2)) == begun + 40_000)
        #expect(ReplicationSettings().memoryTime > ForwardDeadline.changeTimeMax + HybridClock.aheadMax)
    }

    @Test func peersGetBackWhatNobodyTakesSoon() {
        var bench = Bench()
        bench.setRoute(.wait)
        _ = bench.begin(hops: 1)
        #expect(bench.tick(after: Forwarder.Limits.parkTime - 1).isEmpty)
        #expect(bench.tick(after: 1) == [.finish(bench.number(1), .answered(.reroute))])
    }

    @Test func peersGetBackWhatCannotBeRelayed() {
        var bench = Bench()
        bench.setRoute(.forward([c]))
        #expect(bench.begin(hops: 1) == [.send(bench.number(1), to: c)])
        #expect(bench.lose(c) == [.finish(bench.number(1), .answered(.reroute))])
        _ = bench.begin(hops: 1)
        #expect(bench.answer(2, .reroute, by: c) == [.finish(bench.number(2), .answered(.reroute))])
        bench.setRoute(.execute)
        _ = bench.begin(hops: 1)
        #expect(bench.executed(3, .reroute) == [.finish(bench.number(3), .answered(.reroute))])
    }

    @Test func refusalAfterAnEarlierTryTellsNothingOfThatTry() {
        for refusal in [ForwardRefusal.late, .full] {
            var bench = Bench()
            bench.setRoute(.forward([a]))
            _ = bench.begin()
            _ = bench.lose(a)
            #expect(bench.tick(after: Forwarder.Limits.retryTime) == [.send(bench.number(1), to: a)])
            #expect(
                bench.answer(1, .refused(refusal), by: a)
                    == [.finish(bench.number(1), .unanswered(mayStand: true))])
        }
        var bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin()
        #expect(
            bench.answer(1, .refused(.late), by: a) == [.finish(bench.number(1), .unanswered(mayStand: false))])
    }

    @Test func thereAreLimitsWithNames() {
        var bench = Bench()
        bench.setRoute(.wait)
        _ = bench.begin(bytes: Forwarder.Limits.bytesMax)
        #expect(bench.begin(bytes: 1) == [.finish(bench.number(2), .full)])
        #expect(bench.begin(hops: 1, bytes: 1) == [.finish(bench.number(3), .answered(.refused(.full)))])
        bench.setRoute(.full, of: PartitionID(rawValue: 9))
        #expect(bench.begin(PartitionID(rawValue: 9), bytes: 0) == [.finish(bench.number(4), .full)])
    }

    @Test func whatHadToBePostponedKeepsItsPlace() {
        var bench = Bench()
        bench.setRoute(.execute)
        _ = bench.begin()
        bench.forwarder.postponed(bench.number(1), now: bench.now)
        #expect(bench.begin(isRead: true).isEmpty, "its client may have sent it after the first")
        #expect(bench.tick(after: 1_000).isEmpty)
        #expect(bench.changeRoute(to: .execute) == [.execute(bench.number(1)), .execute(bench.number(2))])
    }

    @Test(arguments: 0..<50) func everyRequestEndsOnceAndNothingIsLeft(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var bench = Bench()
        var (begun, ended): (UInt64, Set<ForwardNumber>) = (0, [])
        var open: [(ForwardNumber, NodeID?)] = []
        func note(_ directives: [Forwarder.Directive]) {
            for directive in directives {
                switch directive {
                case .send(let number, let peer): open.append((number, peer))
                case .execute(let number): open.append((number, nil))
                case .finish(let number, _): #expect(ended.insert(number).inserted, "\(number) of seed \(seed)")
                }
            }
        }
        let routes: [ReplicaRoute] = [.execute, .read, .wait, .full, .forward([a, b]), .forward([b]), .forward([])]
        for _ in 0..<600 {
            let partition = PartitionID(rawValue: UInt16.random(in: 0..<3, using: &random))
            switch Int.random(in: 0..<8, using: &random) {
            case 0...2:
                begun += 1
                let isRead = Bool.random(using: &random)
                note(
                    bench.begin(
                        partition, isRead: isRead, isChange: !isRead, key: begun % 3,
                        hops: UInt8.random(in: 0...2, using: &random),
                        time: UInt64.random(in: 1...500, using: &random)))
            case 3: note(bench.changeRoute(to: routes.randomElement(using: &random)!, of: partition))
            case 4: note(bench.lose([a, b].randomElement(using: &random)!))
            case 5: note(bench.tick(after: UInt64.random(in: 0...40, using: &random)))
            default:
                guard let (number, peer) = open.randomElement(using: &random) else { continue }
                let result = [Bench.done, .reroute, .refused(.full)].randomElement(using: &random)!
                let count = number.rawValue
                note(peer.map { bench.answer(count, result, by: $0) } ?? bench.executed(count, result))
            }
        }
        for _ in 0..<20 { note(bench.tick(after: 30)) }
        #expect(ended.count == begun)
        #expect(bench.forwarder.isEmpty && bench.forwarder.bytes == 0)
        #expect((0..<3).allSatisfy { bench.forwarder.isIdle(PartitionID(rawValue: $0)) })
    }
}
