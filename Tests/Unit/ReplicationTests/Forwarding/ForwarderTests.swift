import Cluster
import Reactor
import Replication
import TestSupport
import Testing

struct ForwarderTests {
    private typealias Bench = ForwarderBench
    private let a = ForwarderBench.a
    private let b = ForwarderBench.b
    private let c = ForwarderBench.c

    @Test func primaryDoesItItself() {
        let bench = Bench()
        bench.setRoute(.execute)
        #expect(bench.begin() == [.execute(1)])
        #expect(bench.ran(1) == [.finish(1, .answered(Bench.done))])
        #expect(bench.forwarder.isEmpty)
    }

    /// "Nothing was done" would have a counter raised twice.
    @Test(arguments: [ReplicaRoute.full, .execute]) func aWriteThatMayHaveRunIsReportedAsUncertain(
        _ route: ReplicaRoute
    ) {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        #expect(bench.begin(isChange: true) == [.send(1, to: a)])
        #expect(bench.lose(a).isEmpty)
        // The machine was suspended, which only the wall clock shows.
        bench.wallOffset += 10_000
        #expect(bench.changeRoute(to: route) == [.finish(1, .unanswered(mayStand: true))])
    }

    @Test func othersAskThePrimaryAndPassOnItsAnswer() {
        let bench = Bench()
        bench.setRoute(.forward([a, b]))
        #expect(bench.begin() == [.send(1, to: a)])
        #expect(bench.answer(1, Bench.done, by: b).isEmpty, "an answer of somebody else")
        #expect(bench.answer(1, Bench.done, by: a) == [.finish(1, .answered(Bench.done))])
        #expect(bench.answer(1, Bench.done, by: a).isEmpty, "a second answer")
    }

    @Test func requestsForOnePartitionAreBegunInTheirOrder() {
        let bench = Bench()
        bench.setRoute(.wait)
        #expect(bench.begin().isEmpty)
        bench.setRoute(.execute)
        #expect(bench.begin(isRead: true).isEmpty, "one before it is parked")
        #expect(!bench.forwarder.mayRead(Bench.partition))
        #expect(
            bench.changeRoute(to: .execute) == [.execute(1), .execute(2)])
        #expect(bench.forwarder.mayRead(Bench.partition))
    }

    /// The old primary may have done the change when the read is asked again.
    @Test func changesWaitForReadsOfTheirKeyThatAreElsewhere() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        #expect(bench.begin(isRead: true, key: 7) == [.send(1, to: a)])
        #expect(bench.begin(isRead: true, key: 7) == [.send(2, to: a)])
        #expect(bench.begin(isChange: true, key: 7).isEmpty)
        #expect(bench.begin(isRead: true, key: 7).isEmpty, "it is to show the change")
        #expect(bench.answer(1, Bench.done, by: a) == [.finish(1, .answered(Bench.done))])
        #expect(bench.changeRoute(to: .forward([b])) == [.send(2, to: b)])
        #expect(
            bench.answer(2, Bench.done, by: b) == [
                .finish(2, .answered(Bench.done)), .send(3, to: b),
                .send(4, to: b),
            ])
        #expect(bench.begin(isChange: true, key: 7).isEmpty)
        #expect(bench.lose(b) == [])
        #expect(
            bench.changeRoute(to: .execute) == [
                .execute(3), .execute(4), .execute(5),
            ])
    }

    /// Reads that are away then were asked after it.
    @Test func aChangeThatWasBegunWaitsForNoRead() {
        let bench = Bench()
        bench.routes[Bench.partition] = (.forward([c]), .forward([a]))
        #expect(bench.begin(isChange: true, key: 7) == [.send(1, to: a)])
        #expect(bench.begin(isRead: true, key: 7) == [.send(2, to: c)])
        _ = bench.lose(a)
        bench.routes[Bench.partition] = (.forward([c]), .forward([b]))
        #expect(bench.changeRoute(to: nil) == [.send(1, to: b)])
    }

    /// Not for other keys, nor for clients who wait for each answer, nor for long for a node that says nothing.
    @Test func changesWaitForNothingElse() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin(isRead: true)
        _ = bench.begin(isRead: true, key: 7, hops: 1)
        _ = bench.begin(isRead: true, key: 8)
        #expect(bench.begin(isChange: true, key: 7) == [.send(4, to: a)])
        #expect(bench.begin(isChange: true) == [.send(5, to: a)])
        _ = bench.begin(isRead: true, key: 7, time: 1_000)
        #expect(bench.begin(isChange: true, key: 7).isEmpty)
        #expect(
            bench.tick(after: 1_000) == [
                .finish(6, .unanswered(mayStand: false)), .send(7, to: a),
            ])
    }

    /// Reads behind a change that is given up are not forgotten with it.
    @Test func aReadProceedsWhenTheWriteAheadOfItTimesOut() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin(isRead: true, key: 7)
        _ = bench.begin(isChange: true, key: 7, time: 1_000)
        #expect(bench.begin(isRead: true, key: 7).isEmpty)
        #expect(bench.tick(after: 990).isEmpty)
        #expect(bench.tick(after: 10) == [.finish(2, .unanswered(mayStand: false))])
        #expect(bench.tick(after: 10) == [.send(3, to: a)])
    }

    @Test func partitionsDoNotWaitForEachOther() {
        let bench = Bench()
        let other = PartitionID(rawValue: 6)
        bench.setRoute(.execute, of: other)
        #expect(bench.begin().isEmpty)
        #expect(bench.begin(other) == [.execute(2)])
    }

    @Test func requestsToALostNodeAreResentToTheNextWithTheSameID() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin()
        _ = bench.begin()
        let id = bench.heads[1]?.id
        bench.setRoute(.wait)
        #expect(bench.lose(a).isEmpty)
        #expect(
            bench.changeRoute(to: .forward([b])) == [.send(1, to: b), .send(2, to: b)])
        #expect(bench.heads[1]?.id == id && bench.heads[2]?.id != id)
        #expect(bench.answer(1, Bench.done, by: a).isEmpty, "what the lost node says comes too late")
        #expect(bench.answer(1, Bench.done, by: b) == [.finish(1, .answered(Bench.done))])
    }

    @Test func anUnsentRequestIsReportedAsNotApplied() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin(time: 1_000)
        _ = bench.begin()
        #expect(
            bench.unsent(1, to: a).isEmpty)
        #expect(bench.unsent(2, to: b).isEmpty)
        #expect(bench.tick(after: 1_000) == [.finish(1, .unanswered(mayStand: false))])
        #expect(bench.answer(2, Bench.done, by: a) == [.finish(2, .answered(Bench.done))])
    }

    @Test func aReroutedRequestIsRetriedAfterADelay() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin()
        #expect(bench.answer(1, .reroute, by: a).isEmpty)
        #expect(bench.tick(after: Forwarder.Limits.retryTime - 1).isEmpty)
        #expect(bench.tick(after: 1) == [.send(1, to: a)])
    }

    @Test func writeOfALostPrimaryEpochIsTriedAgain() {
        let bench = Bench()
        bench.setRoute(.execute)
        _ = bench.begin(isChange: true)
        bench.setRoute(.forward([b]))
        #expect(bench.end(1, .refused(.primaryEpochLost)).isEmpty)
        #expect(bench.changeRoute(to: .forward([b])) == [.send(1, to: b)])
        #expect(bench.answer(1, .refused(.late), by: b) == [.finish(1, .unanswered(mayStand: true))])
    }

    @Test func newPrimaryDoesFirstWhatItHadSentToTheOldOne() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin()
        #expect(bench.changeRoute(to: .execute) == [.execute(1)])
        #expect(bench.answer(1, Bench.done, by: a).isEmpty)
    }

    @Test func readsOfASuspectPrimaryGoToACopyAndWritesWait() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin(isRead: true)
        _ = bench.begin()
        bench.routes[Bench.partition] = (.forward([b]), .forward([a]))
        #expect(
            bench.changeRoute(to: nil)
                == [.send(1, to: b)])
        bench.routes[Bench.partition] = (.execute, .wait)
        #expect(
            bench.changeRoute(to: nil)
                == [.execute(1)])
    }

    @Test func nobodyIsWaitedForPastTheDeadline() {
        let bench = Bench()
        bench.setRoute(.wait)
        _ = bench.begin(time: 1_000)
        bench.setRoute(.forward([a]), of: PartitionID(rawValue: 6))
        _ = bench.begin(PartitionID(rawValue: 6), isChange: true, time: 1_000)
        _ = bench.begin(PartitionID(rawValue: 6), isRead: true, time: 1_000)
        bench.setRoute(.execute, of: PartitionID(rawValue: 7))
        _ = bench.begin(PartitionID(rawValue: 7), isChange: true, time: 1_000)
        #expect(bench.tick(after: 999).isEmpty)
        #expect(
            bench.tick(after: 1) == [
                .finish(1, .unanswered(mayStand: false)),
                .finish(2, .unanswered(mayStand: true)),
                .finish(3, .unanswered(mayStand: false)),
                .finish(4, .unanswered(mayStand: true)),
            ])
        #expect(bench.ran(4).isEmpty)
        #expect(bench.forwarder.isEmpty)
    }

    /// A loop that was late hears of a new route before it looks at the time.
    @Test func nothingIsBegunPastItsDeadline() {
        let bench = Bench()
        bench.setRoute(.wait)
        _ = bench.begin(time: 1_000)
        bench.now += 1_000
        #expect(bench.changeRoute(to: .execute) == [.finish(1, .unanswered(mayStand: false))])
    }

    /// Its outcome is known for a second longer, and a try after that could do it once more (cache rule: retries).
    @Test func changesAreNotTriedForLongerThanTheirOutcomeIsKnown() {
        let bench = Bench()
        #expect(bench.begin(isChange: true, time: 60_000) == [])
        #expect(bench.begin(isChange: false, time: 60_000) == [])
        // Waiting for a primary costs nothing of the time, since nobody can have done it.
        #expect(bench.tick(after: 20_000) == [])
        #expect(
            bench.changeRoute(to: .forward([a])) == [.send(1, to: a), .send(2, to: a)])
        let begun = bench.moment.wall
        #expect(bench.heads[1]?.deadline == begun + ForwardDeadline.changeTimeMax)
        #expect(bench.tick(after: ForwardDeadline.changeTimeMax - 1) == [])
        #expect(bench.tick(after: 1) == [.finish(1, .unanswered(mayStand: true))])
        #expect(bench.heads[2]?.deadline == begun + 40_000)
        #expect(ReplicationSettings().memoryTime > ForwardDeadline.changeTimeMax + HybridClock.aheadMax)
    }

    @Test func peersGetBackWhatNobodyTakesSoon() {
        let bench = Bench()
        bench.setRoute(.wait)
        _ = bench.begin(hops: 1)
        #expect(bench.tick(after: Forwarder.Limits.parkTime - 1).isEmpty)
        #expect(bench.tick(after: 1) == [.finish(1, .answered(.reroute))])
    }

    @Test func aRequestWithoutHopsLeftWaitsOnlyWhileThePrimaryIsUnknown() {
        let bench = Bench()
        bench.setRoute(.wait)
        #expect(bench.begin(hops: 2).isEmpty)
        #expect(bench.tick(after: Forwarder.Limits.retryTime).isEmpty)
        bench.setRoute(.forward([c]))
        #expect(bench.tick(after: Forwarder.Limits.retryTime) == [.finish(1, .answered(.reroute))])
    }

    @Test func peersGetBackWhatCannotBeRelayed() {
        let bench = Bench()
        bench.setRoute(.forward([c]))
        #expect(bench.begin(hops: 1) == [.send(1, to: c)])
        #expect(bench.lose(c) == [.finish(1, .answered(.reroute))])
        _ = bench.begin(hops: 1)
        #expect(bench.answer(2, .reroute, by: c) == [.finish(2, .answered(.reroute))])
        bench.setRoute(.execute)
        _ = bench.begin(hops: 1)
        #expect(bench.end(3, .refused(.primaryEpochLost)) == [.finish(3, .answered(.reroute))])
    }

    @Test func refusalAfterAnEarlierTryTellsNothingOfThatTry() {
        for refusal in [ForwardRefusal.late, .full] {
            let bench = Bench()
            bench.setRoute(.forward([a]))
            _ = bench.begin(isChange: true)
            _ = bench.lose(a)
            #expect(bench.tick(after: Forwarder.Limits.retryTime) == [.send(1, to: a)])
            #expect(
                bench.answer(1, .refused(refusal), by: a)
                    == [.finish(1, .unanswered(mayStand: true))])
        }
        let bench = Bench()
        bench.setRoute(.forward([a]))
        _ = bench.begin()
        #expect(
            bench.answer(1, .refused(.late), by: a) == [.finish(1, .unanswered(mayStand: false))])
    }

    @Test func thereAreLimitsWithNames() {
        let bench = Bench()
        bench.setRoute(.wait)
        _ = bench.begin(bytes: Forwarder.Limits.bytesMax)
        #expect(bench.begin(bytes: 1) == [.finish(2, .full)])
        #expect(bench.begin(hops: 1, bytes: 1) == [.finish(3, .answered(.refused(.full)))])
        bench.setRoute(.full, of: PartitionID(rawValue: 9))
        #expect(bench.begin(PartitionID(rawValue: 9), bytes: 0) == [.finish(4, .full)])
    }

    @Test func aPostponedRequestKeepsItsPlaceInLine() {
        let bench = Bench()
        bench.setRoute(.execute)
        bench.isReserved = true
        #expect(bench.begin().isEmpty)
        bench.isReserved = false
        #expect(bench.begin(isRead: true).isEmpty, "its client may have sent it after the first")
        #expect(bench.tick(after: 1_000).isEmpty)
        #expect(bench.changeRoute(to: .execute) == [.execute(1), .execute(2)])
    }

    @Test func aChangeIsAnsweredOnceItsCopiesHoldIt() {
        let bench = Bench()
        bench.setRoute(.execute)
        #expect(bench.begin(isChange: true, acks: 2) == [.execute(1)])
        #expect(bench.ran(1, [7]).isEmpty)
        #expect(bench.commits.map(\.outcome) == [[0, 7]])
        #expect(bench.commits.map(\.demand) == [.copies(2, deadline: bench.now + 5_000 - 2 * Forwarder.tickInterval)])
        #expect(bench.end(1, .held(copies: 3)) == [.finish(1, .answered(.done(WorkOutcome(bytes: [7], holding: 3))))])
        #expect(bench.begin(isChange: true, acks: 3) == [.finish(2, .answered(.refused(.tooFewNodes)))])
    }

    @Test func aChangeThatRanBeforeIsAnsweredWithoutRunning() {
        let bench = Bench()
        bench.setRoute(.execute)
        _ = bench.begin(isChange: true, hops: 1)
        _ = bench.ran(1, Array(repeating: 7, count: CachedReply.outcomeBytesMax))
        bench.remembered = .done(outcome: bench.commits[0].outcome)
        #expect(bench.begin(isChange: true, hops: 1) == [.finish(2, .answered(.refused(.forgotten)))])
        bench.remembered = .done(outcome: [0, 1])
        #expect(bench.begin(isChange: true, hops: 1).isEmpty)
        #expect(bench.end(3, .held(copies: 1)) == [.finish(3, .answered(Bench.done))])
        #expect(
            bench.answers == [.refused(.forgotten), .done(holding: 1, wanted: 1, isPartial: false, isUnlogged: false)])
    }

    @Test func requestsThatMustNotRunEndAtOnce() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        bench.isStale = true
        #expect(bench.begin(isChange: true) == [.finish(1, .stale)])
        #expect(bench.begin(isRead: true) == [.send(2, to: a)])
        bench.isTooLong = true
        #expect(bench.begin() == [.finish(3, .answered(.refused(.tooLong)))])
        bench.isOutside = true
        #expect(bench.begin(isRead: true) == [.finish(4, .outside)])
        #expect(bench.begin(hops: 1, time: ForwardDeadline.margin).isEmpty)
        #expect(bench.begin(isChange: true, hops: 1, time: 60_000).isEmpty)
        #expect(bench.answers == [.refused(.late), .refused(.late)])
    }

    @Test func readsOfACongestedPeerWaitAndHoldUpNothing() {
        let bench = Bench()
        bench.setRoute(.execute)
        bench.isCongested = true
        #expect(bench.begin(isRead: true, hops: 1).isEmpty)
        #expect(bench.begin(isChange: true, hops: 1) == [.execute(2)])
        #expect(bench.tick(after: 20).isEmpty)
        bench.isCongested = false
        #expect(bench.tick(after: 20) == [.execute(1)])
    }

    @Test func aPlainReadIsAnsweredAtOnceUnlessSomethingHoldsItUp() {
        let bench = Bench()
        bench.arePlainReads = true
        bench.setRoute(.execute)
        #expect(bench.begin(isRead: true, hops: 1).isEmpty)
        #expect(bench.begin(isRead: true, hops: 1, time: 100).isEmpty)
        #expect(bench.answers == [.done(holding: 1, wanted: 1, isPartial: false, isUnlogged: false), .refused(.late)])
        #expect(bench.forwarder.isEmpty)
        bench.isCongested = true
        #expect(bench.begin(isRead: true, hops: 1).isEmpty && bench.answers.count == 2)
        bench.isCongested = false
        #expect(bench.tick(after: 20) == [.execute(3)])
        bench.setRoute(.forward([Bench.b]))
        #expect(bench.begin(isRead: true, hops: 1) == [.send(4, to: Bench.b)])
    }

    @Test func workThatSubmitsMoreWhenItEndsDoesNotDeepenTheStack() {
        let bench = Bench()
        bench.isOutside = true
        var left = 200_000
        bench.whenFinished = { [unowned bench] in
            left -= 1
            if left > 0 { _ = bench.begin() }
        }
        _ = bench.begin()
        #expect(left == 0)
    }

    @Test func aSlowRequestKeepsItsSlotWhileManyPass() {
        let bench = Bench()
        bench.setRoute(.forward([a]))
        for name in 1...1_000 {
            #expect(bench.begin() == [.send(name, to: a)])
            guard name % 10 != 1 else { continue }
            #expect(bench.answer(name, Bench.done, by: a) == [.finish(name, .answered(Bench.done))])
            #expect(bench.answer(name, Bench.done, by: a).isEmpty)
        }
        #expect(bench.changeRoute(to: .execute) == stride(from: 1, to: 1_000, by: 10).map { .execute($0) })
    }

    @Test(.optimisedOnly, arguments: 0..<50) func everyRequestEndsOnceAndNothingIsLeft(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let bench = Bench()
        var (begun, ended): (UInt64, Set<Int>) = (0, [])
        var open: [(Int, NodeID?)] = []
        func note(_ events: [Bench.Event]) {
            for event in events {
                switch event {
                case .send(let name, let peer): open.append((name, peer))
                case .execute(let name): open.append((name, nil))
                case .finish(let name, _): #expect(ended.insert(name).inserted, "\(name) of seed \(seed)")
                }
            }
        }
        let routes: [ReplicaRoute] = [.execute, .wait, .full, .forward([a, b]), .forward([b]), .forward([])]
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
                        time: .random(in: 1_000...1_500, using: &random)))
            case 3: note(bench.changeRoute(to: routes.randomElement(using: &random)!, of: partition))
            case 4: note(bench.lose([a, b].randomElement(using: &random)!))
            case 5: note(bench.tick(after: .random(in: 0...100, using: &random)))
            default:
                guard let (name, peer) = open.randomElement(using: &random) else { continue }
                let choice = Int.random(in: 0..<3, using: &random)
                if let peer {
                    note(bench.answer(name, [Bench.done, .reroute, .refused(.full)][choice], by: peer))
                } else {
                    note(
                        choice == 0
                            ? bench.ran(name)
                            : bench.end(name, choice == 1 ? .held(copies: 1) : .refused(.primaryEpochLost)))
                }
            }
        }
        for _ in 0..<20 { note(bench.tick(after: 100)) }
        #expect(ended.count == begun)
        #expect(bench.forwarder.isEmpty)
        #expect(!bench.forwarder.hasParked)
    }
}
