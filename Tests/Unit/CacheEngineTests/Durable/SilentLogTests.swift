import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

/// A primary whose calls to the log time out (durable rule: patience).
final class SilentLogTests {
    private let log = NaiveLog()
    private let primary: DatabaseNode
    private var isAnswered = false

    init() throws {
        primary = try DatabaseNode()
        try primary.load(log)
        try primary.harness.putPlain(durableKey(0), [1])
        primary.store(log)
    }

    private func write() throws {
        try primary.harness.putPlain(durableKey(1), [2])
        primary.commit { [self] in isAnswered = true }
    }

    /// With `arrives`, the log performs the calls, and only their answers are missing.
    private func stall(for time: Interval, arrives: Bool = false) {
        let end = primary.time + time
        while primary.time < end, primary.core.phase == .serving {
            guard let (ticket, request) = primary.nextCall() else { continue }
            if arrives { _ = log.perform(request) }
            primary.time += DurableLogRequest.time
            primary.replied(ticket, .timedOut)
        }
    }

    private func recover() { for _ in 0..<20 { primary.step(log) } }

    @Test(arguments: [true, false]) func aWriteIsAnsweredLateAndStoredOnce(arrives: Bool) throws {
        try write()
        stall(for: 50_000, arrives: arrives)
        try primary.core.checkInvariants()
        #expect(!isAnswered && primary.core.takesRequests && primary.core.fitness(now: primary.time) == .pinned)
        #expect(primary.report.isDown && primary.report.trouble == .noLog)

        recover()
        #expect(isAnswered && primary.report.loads == 1 && primary.core.fitness(now: primary.time) == .fit)
        let successor = try DatabaseNode()
        try successor.load(log)
        #expect(successor.contents() == primary.contents())
    }

    @Test(arguments: [true, false]) func onlyASingleNodeWaitsBeyondAMinute(isAlone: Bool) throws {
        primary.core.isAlone = isAlone
        try write()
        stall(for: isAlone ? 600_000 : 61_000)
        #expect((primary.core.phase == .serving) == isAlone)
        #expect(primary.core.fitness(now: primary.time) == (isAlone ? .pinned : .logless))
        recover()
        #expect(isAnswered == isAlone)
    }

    @Test func heldReadsDoNotKeepTheHome() {
        primary.core.holdReply {}
        stall(for: 11_000)
        #expect(primary.core.phase == .serving && primary.core.fitness(now: primary.time) == .logless)
    }

    @Test func aRefusalEndsTheWait() throws {
        try write()
        stall(for: 10_000)
        _ = log.perform(.claim)
        recover()
        #expect(!isAnswered && primary.report.loads + (primary.core.phase == .serving ? 0 : 1) == 2)
    }

    @Test func soDoesATimeoutOnceTheHomeIsElsewhere() throws {
        try write()
        primary.core.home = .away
        stall(for: 1_000)
        #expect(primary.core.phase != .serving && !primary.core.hasUnstoredChanges)
    }

    @Test func onlyAPrimaryThatReplaysKeysSaysThatItLoads() throws {
        let (successor, empty) = (try DatabaseNode(), try DatabaseNode())
        let emptyLog = NaiveLog()
        var replaying: [Bool] = []
        while successor.core.phase != .serving || empty.core.phase != .serving {
            successor.step(log)
            empty.step(emptyLog)
            replaying.append(successor.report.isReplaying)
            #expect(!empty.report.isReplaying)
        }
        #expect(replaying.first == false && replaying.contains(true) && replaying.last == false)
    }
}
