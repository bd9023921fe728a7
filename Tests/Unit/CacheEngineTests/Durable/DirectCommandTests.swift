import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

/// The primary of a single node (durable rule: direct commands).
final class DirectCommandTests {
    private let log = NaiveLog()
    private let primary: DatabaseNode
    private var answers = 0

    init() throws {
        primary = try DatabaseNode()
        primary.core.isAlone = true
        try primary.load(log)
    }

    private func write(_ number: Int) throws {
        try primary.harness.putPlain(durableKey(number), [1])
        primary.commit {}
    }

    @Test func onlyACurrentLogWithKeysOnASingleNodeTakesThem() throws {
        #expect(!primary.core.takesDirectCommands)
        try write(0)
        primary.store(log)
        #expect(primary.core.takesDirectCommands)

        primary.core.isAlone = false
        #expect(!primary.core.takesDirectCommands)
        primary.core.isAlone = true
        primary.core.forgetLog()
        #expect(!primary.core.takesDirectCommands)
    }

    @Test(arguments: [true, false]) func aReadDuringAnAppendNeedsNoCheckOnASingleNode(isAlone: Bool) throws {
        primary.core.isAlone = isAlone
        try write(0)
        #expect(!primary.core.isSettled)
        let (ticket, request) = try #require(primary.nextCall())
        #expect(!primary.core.isSettled)
        primary.core.holdReply { [self] in answers += 1 }

        primary.replied(ticket, .answer(try #require(log.perform(request))))
        #expect(primary.core.isSettled && answers == (isAlone ? 1 : 0))
        try primary.core.checkInvariants()
    }

    @Test func aLaterChangeWaitsForItsOwnAppend() throws {
        try write(0)
        let (ticket, request) = try #require(primary.nextCall())
        try write(1)
        primary.core.holdReply { [self] in answers += 1 }

        primary.replied(ticket, .answer(try #require(log.perform(request))))
        #expect(!primary.core.isSettled && answers == 0)
        primary.store(log)
        #expect(primary.core.isSettled && answers == 1)
    }

    @Test(arguments: [(1_000, false), (60_000, true)])
    func aShortTailIsCompactedOnlyOnceItIsOld(age: UInt64, isCompacted: Bool) throws {
        var writer = DurableWriter(testDatabase, stored: (base: 100, tail: 5 << 20), DurableLimits())
        for time in [0, age] {
            _ = writer.nextAppend(
                after: DurableLogState(), primary.harness.table, now: MonotonicTime(milliseconds: time))
        }
        #expect(writer.isCompacting == isCompacted)
    }

    @Test func aShortDiskHasAYoungTailCompacted() {
        var writer = DurableWriter(testDatabase, stored: (base: 100, tail: 9 << 20), DurableLimits())
        _ = writer.nextAppend(after: DurableLogState(), primary.harness.table, tailRoom: 8 << 20, now: .zero)
        #expect(writer.isCompacting)
    }

    /// Durable rule: silence.
    @Test func aLogIsSilentAfterASecondWithoutAnAppend() throws {
        primary.time += 60_000
        let (look, check) = try #require(primary.nextCall())
        #expect(!primary.core.isLogSilent(now: primary.time + 5_000), "a check does not count")
        primary.answered(look, log.perform(check))

        for _ in 0..<5 {
            try write(0)
            let (ticket, request) = try #require(primary.nextCall())
            try write(1)
            #expect(!primary.core.isLogSilent(now: primary.time + 999))
            #expect(primary.core.isLogSilent(now: primary.time + 1_000))
            primary.time += 600
            primary.answered(ticket, log.perform(request))
        }
    }

    @Test func aLongTailIsCompactedAtOnce() {
        var writer = DurableWriter(testDatabase, stored: (base: 100, tail: 65 << 20), DurableLimits())
        _ = writer.nextAppend(after: DurableLogState(), primary.harness.table, now: .zero)
        #expect(writer.isCompacting)
    }
}
