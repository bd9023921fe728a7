import Cluster
import Reactor
import Replication
import Structures
import TestSupport
import Testing

@testable import CacheEngine

extension DatabaseNode {
    fileprivate static func standby() throws -> DatabaseNode {
        let node = try DatabaseNode()
        (node.core.home, node.core.isOwner) = (.away, true)
        return node
    }

    /// Lets a second pass, and then reads as far as the log goes.
    fileprivate func catchUp(_ log: NaiveLog) {
        time += 10_000
        for _ in 0..<300 { step(log) }
    }

    fileprivate func takeOver(_ log: NaiveLog) throws {
        core.home = .here(isWhole: true)
        try load(log)
    }

    fileprivate func put(_ index: Int, _ value: UInt8, _ log: NaiveLog) throws {
        try harness.putPlain(durableKey(index), Array(repeating: value, count: 100))
        store(log)
    }

    fileprivate func compact(_ log: NaiveLog) throws {
        let seals = log.seals
        // Only overwritten values make a log wasteful.
        for _ in 0..<200 where log.seals == seals {
            try harness.putPlain(durableKey(5), Array(repeating: 0, count: 1_000))
            store(log)
        }
        try #require(log.seals > seals)
    }
}

struct DurableStandbyTests {
    private let log = NaiveLog()
    private let primary: DatabaseNode
    private let standby: DatabaseNode

    init() throws {
        (primary, standby) = (try DatabaseNode(), try .standby())
        try primary.load(log)
        try primary.put(0, 1, log)
    }

    @Test(arguments: [true, false]) func aStandbyWaitsForItsNodesCopyOfTheLogButNotForEver(arrives: Bool) throws {
        try primary.put(0, 1, log)
        let reads = log.baseReads
        log.isOwnCopyBehind = true
        for _ in 0..<20 { standby.catchUp(log) }
        #expect(log.baseReads == reads && standby.core.fitness(now: standby.time) == .cold)

        log.isOwnCopyBehind = !arrives
        for _ in 0..<(arrives ? 1 : 11) { standby.catchUp(log) }
        #expect(standby.report.isStandby && standby.contents() == primary.contents())
    }

    @Test func aStandbyThatSawALogOfAnotherNameRewrittenDoesNotRewriteItAgain() throws {
        let (renamed, follower) = (try DatabaseNode(seed: 2), try DatabaseNode(seed: 2))
        (follower.core.home, follower.core.isOwner) = (.away, true)
        follower.catchUp(log)
        try renamed.load(log)
        follower.catchUp(log)
        let (seals, reads) = (log.seals, log.baseReads)
        try follower.takeOver(log)
        #expect([log.seals, log.baseReads] == [seals, reads] && follower.contents() == renamed.contents())
    }

    /// The roles change in the middle of records and of compactions, and some calls of the standby fail.
    @Test(.optimisedOnly, arguments: UInt64(1)...6) func aStandbyTakesOverWithWholeRequestsAndAllThatWereAnswered(
        seed: UInt64
    ) throws {
        var random = SeededRandom(seed: seed)
        var (primary, standby, warm) = (primary, standby, 0)
        for round in 0..<20 {
            var (history, answered) = ([primary.contents()], 0)
            for number in 1...Int.random(in: 1...150, using: &random) {
                try primary.change(using: &random)
                history.append(primary.contents())
                primary.commit { answered = number }
                for _ in 0..<Int.random(in: 0...2, using: &random) { primary.step(log) }
                standby.time += .milliseconds(.random(in: 0...(round % 4 == 0 ? 30 : 1_000), using: &random))
                guard let (ticket, request) = standby.nextCall() else { continue }
                standby.answered(ticket, Int.random(in: 0..<20, using: &random) == 0 ? nil : log.perform(request))
            }
            let reads = log.baseReads
            try standby.takeOver(log)
            warm += log.baseReads == reads ? 1 : 0
            let isKnown = history[answered...].contains(standby.contents())
            try #require(isKnown, "round \(round)")
            (primary.core.home, primary.core.isOwner) = (.away, true)
            while primary.core.phase == .serving { primary.step(log) }
            swap(&primary, &standby)
        }
        #expect(warm > 8 && log.seals > 5)
    }

    @Test func aStandbyAnswersNothingAndExpiresNothing() throws {
        standby.catchUp(log)
        #expect(standby.report.isStandby && !standby.core.takesRequests && standby.contents() == primary.contents())
        #expect(standby.report.bytesElsewhere == 0)
        let index = standby.harness.table.localPartition(of: testDatabase)
        let (counted, isOwn) = (standby.harness.table.statistics.entries, standby.harness.table.isOwn(index))
        #expect(counted == 0 && !isOwn, "expiry visits only a node's own partitions")
    }

    /// Durable rule: rivals.
    @Test func aNodeThatMayHaveARivalClaimsOnlyALogThatHasAnsweredForASecond() throws {
        standby.catchUp(log)
        (standby.core.home, standby.core.mayHaveRival) = (.here(isWhole: true), true)
        for _ in 0..<3_000 {
            guard let (ticket, request) = standby.nextCall() else { continue }
            try #require(request != .claim)
            standby.answered(ticket, nil)
        }
        let epoch = log.state.epoch
        for _ in 0..<900 { standby.step(log) }
        #expect(log.state.epoch == epoch)
        for _ in 0..<300 { standby.step(log) }
        #expect(standby.core.takesRequests && standby.contents() == primary.contents())
    }

    @Test func aStandbyStaysWarmWhenACompactionRemovesItsLastChunk() throws {
        standby.catchUp(log)
        let seals = log.seals
        for value in UInt8(2)...20 { try primary.put(1, value, log) }
        while log.seals == seals {
            standby.catchUp(log)
            primary.step(log)
        }
        standby.catchUp(log)
        let reads = log.baseReads
        try standby.takeOver(log)
        #expect(standby.contents() == primary.contents() && log.baseReads == reads)
    }

    @Test func aStandbyThatACompactionHasOvertakenLoadsAgain() throws {
        standby.catchUp(log)
        primary.harness.remove(durableKey(0))
        try primary.compact(log)
        try standby.takeOver(log)
        #expect(standby.contents() == primary.contents())
    }

    /// As after a recovery from a copy that was behind.
    @Test func aStandbyDropsWhatAReplacedLogNeverHad() throws {
        let earlier = (log.state, log.lanes)
        try primary.put(1, 2, log)
        standby.catchUp(log)
        (log.state, log.lanes) = earlier
        let next = try DatabaseNode()
        try next.load(log)
        for index in 2...3 { try next.put(index, 3, log) }
        standby.catchUp(log)
        #expect(standby.report.isStandby && standby.contents() == next.contents() && next.contents()[1] == nil)
    }

    @Test func aNodeIsColdUntilItsStandbyHasCaughtUpOrAMinuteIsOver() throws {
        #expect(standby.core.fitness(now: 0) == .cold)
        for _ in 0..<2 { standby.step(log) }
        #expect(standby.core.phase == .following && standby.core.fitness(now: standby.time) == .cold)
        #expect(standby.core.fitness(now: standby.time + 60_000) == .fit)
        standby.catchUp(log)
        #expect(standby.core.fitness(now: standby.time) == .fit)
        standby.core.isOwner = false
        standby.catchUp(log)
        #expect(standby.contents().allSatisfy { $0 == nil } && standby.core.fitness(now: standby.time) == .fit)
    }

    /// After a restart, the log can answer and the primary can offer its role before the node has a route to it.
    @Test func aNodeThatIsUnsureOfThePrimaryIsColdUntilItsStandbyHasCaughtUp() {
        standby.core.home = .unsure
        standby.core.isOwner = false
        standby.step(log)
        #expect(standby.core.known != nil && standby.core.fitness(now: standby.time) == .cold)
        #expect(!standby.report.isCold, "the node may never need a standby")

        standby.core.home = .away
        standby.core.isOwner = true
        standby.step(log)
        #expect(standby.report.isCold)
        standby.core.home = .unsure
        #expect(standby.core.phase == .following && standby.core.fitness(now: standby.time) == .cold)
        #expect(standby.report.isCold)

        standby.catchUp(log)
        #expect(standby.core.fitness(now: standby.time) == .fit)
    }

    /// A call fails at once while a restarted node sees no majority for the log.
    @Test func aNodeWhoseCallsFailIsColdAndThenLoglessUntilAnAnswer() throws {
        for (pause, fitness) in [(0, .cold), (4_000, .cold), (1_000, .logless)] as [(UInt64, HomeFitness)] {
            standby.time += .milliseconds(pause)
            standby.answered(try #require(standby.nextCall()).ticket, nil)
            #expect(standby.core.fitness(now: standby.time) == fitness && !standby.report.isCold)
            #expect(standby.report.trouble == (fitness == .logless ? .noLog : nil) && !standby.report.isDown)
        }
        standby.catchUp(log)
        #expect(standby.core.fitness(now: standby.time) == .fit && standby.report.trouble == nil)
    }
}
