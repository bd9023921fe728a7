import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

/// Durable rules: clean requests, checks.
final class CleanReadTests {
    private let log = NaiveLog()
    private let primary: DatabaseNode
    private var answers: [String] = []

    init() throws {
        primary = try DatabaseNode()
        try primary.load(log)
        for number in 0..<3 { try primary.harness.putPlain(durableKey(number), [0]) }
        primary.store(log)
    }

    private func isClean(_ request: () throws -> Void) rethrows -> Bool {
        primary.harness.table.dirtyKeys.beginRequest()
        try request()
        return !primary.harness.table.dirtyKeys.isTouched
    }

    private func isClean(key number: Int) -> Bool { isClean { _ = primary.harness.encoded(durableKey(number)) } }

    private func write(_ number: Int, bytes: Int = 1) throws {
        try primary.harness.putPlain(durableKey(number), [UInt8](repeating: 1, count: bytes))
        primary.commit { [self] in answers.append("write") }
    }

    private func read(_ name: String, bytes: Int = 0) {
        primary.core.holdCleanRead({ [self] in answers.append(name) }, bytes: bytes)
    }

    private func nextCheck() -> DurableLogRequest? { primary.core.nextCheck() }

    private func answer(_ check: DurableLogRequest, with reply: DurableLogReply? = nil) throws {
        primary.core.handleCheckReply(to: check, reply ?? log.perform(check).map { .answer($0) } ?? .refused)
        for (reply, copies) in primary.core.takeEnded() where copies != nil { reply() }
        try primary.core.checkInvariants()
    }

    // MARK: Dirty keys

    @Test func aKeyIsDirtyFromItsChangeUntilTheLogConfirmsIt() throws {
        #expect(try !isClean { try primary.harness.putPlain(durableKey(0), [1]) })
        #expect(!isClean(key: 0) && isClean(key: 1), "the core has yet to take the change")
        primary.commit {}
        let (ticket, request) = try #require(primary.nextCall())
        try write(1)
        #expect(!isClean(key: 0) && !isClean(key: 1) && isClean(key: 2))

        primary.answered(ticket, log.perform(request))
        #expect(isClean(key: 0) && !isClean(key: 1))
        primary.store(log)
        #expect(isClean(key: 1))
    }

    @Test func aRemovedKeyIsDirty() {
        primary.harness.remove(durableKey(0))
        #expect(!isClean(key: 0) && isClean(key: 1))
    }

    @Test func aFlushMakesAllKeysDirty() {
        let version = primary.harness.stamp()
        primary.harness.table.clear(testDatabase.partition!, of: testDatabase, before: version)
        #expect(!isClean(key: 0) && !isClean(key: 5))
        primary.store(log)
        #expect(isClean(key: 0))
    }

    @Test(arguments: [true, false]) func walksAndCountsAreCleanOnlyIfEveryKeyIs(hasChange: Bool) throws {
        if hasChange { primary.harness.remove(durableKey(0)) }
        let (primary, partition) = (primary, testDatabase.partition!)
        let (limits, now) = (ScanLimits(entries: 1, visits: 1), primary.harness.now)
        var random = SeededRandom(seed: 1)
        let results = [
            isClean { _ = primary.harness.table.entries(of: testDatabase) },
            isClean { _ = primary.harness.table.entries(in: partition) },
            isClean { _ = primary.harness.table.entries(of: testDatabase, in: partition) },
            isClean {
                _ = primary.harness.table.walk(partition, from: 0, limits: limits, now: now, tags: NoTags()) { _, _ in
                    true
                }
            },
            isClean {
                _ = primary.harness.table.scan(
                    from: .start, of: testDatabase, limits: limits, now: now, tags: NoTags()
                ) { _ in }
            },
            isClean {
                _ = primary.harness.table.sample(
                    of: partition, in: testDatabase, now: now, tags: NoTags(), using: &random
                ) { _ in }
            },
        ]
        #expect(results.allSatisfy { $0 != hasChange }, "\(results)")
    }

    @Test func aRecordInSeveralChunksStaysDirtyUntilItsLast() throws {
        try write(0, bytes: 10_000)
        while answers.isEmpty {
            #expect(!isClean(key: 0))
            primary.step(log)
        }
        #expect(isClean(key: 0))
    }

    @Test func aKeyBecomesCleanUnderAConstantBacklog() throws {
        try write(0, bytes: 5_000)
        for _ in 0..<5 {
            primary.step(log)
            try write(1, bytes: 5_000)
        }
        #expect(isClean(key: 0) && !isClean(key: 1))
    }

    @Test func aNewEpochBeginsClean() throws {
        try write(0)
        let (ticket, _) = try #require(primary.nextCall())
        primary.answered(ticket, nil)
        try primary.load(log)
        #expect(isClean(key: 0))
    }

    // MARK: Checks

    @Test(arguments: [true, false]) func aCheckPassesBesideAnAppend(hasCommitted: Bool) throws {
        try write(0)
        let (_, append) = try #require(primary.nextCall())
        read("read")
        let check = try #require(nextCheck())
        if hasCommitted { _ = log.perform(append) }
        try answer(check)
        #expect(answers == ["read"])
    }

    @Test func aCheckServesOnlyTheReadsBeforeIt() throws {
        read("first")
        let check = try #require(nextCheck())
        read("second")
        #expect(nextCheck() == nil && !check.needsLatestProtocol)
        try answer(check)
        #expect(answers == ["first"])
        try answer(try #require(nextCheck()))
        #expect(answers == ["first", "second"] && nextCheck() == nil)
    }

    @Test func anAppendServesOnlyTheReadsBeforeIt() throws {
        read("before")
        try write(0)
        let (ticket, append) = try #require(primary.nextCall())
        read("after")
        primary.answered(ticket, log.perform(append))
        #expect(answers == ["before", "write"])
    }

    @Test(arguments: [DurableLogReply.refused, .timedOut])
    func afterAFailedCheckTheNextCallDecides(reply: DurableLogReply) throws {
        read("read")
        try answer(try #require(nextCheck()), with: reply)
        #expect(answers.isEmpty && nextCheck() == nil)
        primary.step(log)
        #expect(answers == ["read"])
    }

    @Test func aFormerPrimaryAnswersNoCleanRead() throws {
        _ = log.perform(.claim)
        read("read")
        try answer(try #require(nextCheck()))
        let (ticket, request) = try #require(primary.nextCall())
        #expect(log.perform(request) == nil)
        primary.core.handleLogReply(ticket, .refused, &primary.harness.table, at: Moment(monotonic: 0, wall: 0))
        #expect(answers.isEmpty && primary.core.takeEnded().map(\.copies) == [nil])
    }

    @Test func aCheckOfAnEarlierEpochReleasesNothing() throws {
        read("old")
        let check = try #require(nextCheck())
        let passed = try #require(log.perform(check))
        try write(0)
        primary.answered(try #require(primary.nextCall()).ticket, nil)
        try primary.load(log)

        read("new")
        #expect(nextCheck() != nil)
        try answer(check, with: .answer(passed))
        #expect(answers.isEmpty)
    }

    @Test func cleanReadsCountTowardsTheBacklog() throws {
        read("read", bytes: DurableLimits().backlogBytesMax)
        #expect(!primary.core.takesRequests && !primary.core.hasUnstoredChanges)
        try answer(try #require(nextCheck()))
        #expect(primary.core.takesRequests)
    }

    @Test func theSoleUserOfALogNeedsNoCheck() throws {
        primary.core.isAlone = true
        try write(0)
        read("read")
        #expect(nextCheck() == nil && primary.core.takeEnded().map(\.copies) == [1])
    }

    private struct NoTags: TagLookup {
        func invalidBefore(_ tag: UInt64) -> UInt64 { 0 }
    }
}
