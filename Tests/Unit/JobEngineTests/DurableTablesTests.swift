import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct DurableTablesTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine() }

    @discardableResult
    private func call(_ request: DurableLogRequest, database: UInt8 = 8) throws -> DurableLogAnswer? {
        let call = DurableLogCall(database: database, request)
        let answer = try request.isChange ? jobs.apply(.durable(call)) : jobs.machine.answer(.durable(call))
        return if case .durable(let found) = answer { found } else { nil }
    }

    @discardableResult
    private func claim(database: UInt8 = 8) throws -> UInt64 {
        try #require(try call(.claim, database: database)).state.epoch
    }

    private func append(
        _ epoch: UInt64, _ number: UInt64, base: [UInt8] = [], tail: [UInt8] = [], seals: UInt64? = nil
    ) -> DurableLogRequest {
        var append = DurableAppend(epoch: epoch, number: number)
        (append.base, append.tail, append.seals) = (base, tail, seals)
        return .append(append)
    }

    @Test func aClaimShutsOutEarlierEpochs() throws {
        let (old, new) = (try claim(), try claim())
        #expect(try call(append(old, 1, tail: [1])) == nil)
        #expect(try call(.check(epoch: old, last: 0...0)) == nil)
        #expect(try call(.page(epoch: old, lane: .tail, from: 0)) == nil)
        #expect(try call(.check(epoch: new, last: 0...0)) != nil)
        #expect(try call(.check(epoch: new, last: 0...1)) != nil)
        #expect(try call(.check(epoch: old, last: 0...1)) == nil)
        #expect(try call(.check(epoch: new, last: 1...2)) == nil)
    }

    @Test func aGapIsRefusedAndARepeatIsStoredOnce() throws {
        let epoch = try claim()
        #expect(try call(append(epoch, 2, tail: [2])) == nil)
        for _ in 1...2 { #expect(try call(append(epoch, 1, tail: [1]))?.state.last == 1) }
        let reopened = try JobMachine(jobs.machine.database, JobPartitionID(rawValue: 0))
        let page = try reopened.durableTables.perform(
            DurableLogCall(database: 8, .page(epoch: epoch, lane: .tail, from: 0)), at: 0)
        #expect(page?.chunks == [DurableChunk(number: 1, epoch: epoch, bytes: [1])])
    }

    @Test func onlyRecordsUseThePartition() throws {
        #expect(try call(.figures) == DurableLogAnswer(DurableLogState()))
        let epoch = try claim()
        try call(append(epoch, 1, seals: 1))
        #expect(jobs.machine.last.number == 0)
        try call(append(epoch, 2, tail: [1]))
        #expect(jobs.machine.last.number == 1)
    }

    @Test func aSealTrimsItsOwnDatabaseInSteps() throws {
        try call(append(try claim(database: 9), 1, tail: [9]), database: 9)
        let epoch = try claim()
        for number: UInt64 in 1...600 { try call(append(epoch, number, tail: [1])) }
        var state = try #require(try call(append(epoch, 601, base: [2], tail: [3], seals: 601))).state
        #expect(try jobs.rows(in: "chunks") > 300)
        while state.hasGarbage { state = try #require(try call(append(epoch, state.last + 1))).state }
        #expect(try jobs.rows(in: "chunks") == 3)
        try call(append(epoch, state.last + 1, base: [4]))
        #expect(try call(.page(epoch: epoch, lane: .base, from: state.start))?.chunks.map(\.bytes) == [[2]])
    }

    @Test func aChangedChunkIsDamage() throws {
        let epoch = try claim()
        try call(append(epoch, 1, tail: [1]))
        try jobs.machine.database.execute("UPDATE chunks SET bytes = x'02'")
        #expect(throws: DatabaseError.self) { try call(.page(epoch: epoch, lane: .tail, from: 0)) }
    }

    @Test(arguments: [
        "UPDATE chunks SET id = id + (1 << 30) WHERE id & 255 = 3",
        "UPDATE chunks SET id = id - (1 << 52) WHERE id & 255 = 1",
        "UPDATE groups SET last = 2", "UPDATE groups SET start = 2, sealed = 2", "UPDATE groups SET sealed = 4",
    ])
    func aLogThatWouldLoadInPartIsDamage(harm: String) throws {
        let epoch = try claim()
        for number: UInt64 in 1...3 { try call(append(epoch, number, tail: [1], seals: number == 1 ? 1 : nil)) }
        try jobs.machine.database.execute(harm)
        let tables = try DurableTables(jobs.machine.database)
        #expect(try tables.damagedDatabases() == [8])
        let page = DurableLogCall(database: 8, .page(epoch: epoch, lane: .tail, from: 1))
        #expect(throws: DatabaseError.self) { try tables.perform(page, at: 0) }
    }

    @Test(arguments: [0, 1, 7] as [UInt8]) func anOldStrayRowIsNoPartOfALaterDatabase(number: UInt8) throws {
        try claim()
        try jobs.machine.database.execute("INSERT INTO chunks VALUES ((\(number) << 53) + 1, 0, 0, x'')")
        #expect(try DurableTables(jobs.machine.database).damagedDatabases() == [])
        var first = DurableAppend(epoch: try claim(database: number), number: 1)
        first.base = [1]
        try call(.append(first), database: number)
        try jobs.machine.durableTables.saveRows()
        #expect(try DurableTables(jobs.machine.database).damagedDatabases() == [])
        try jobs.machine.database.execute("DELETE FROM groups WHERE id = \(number)")
        #expect(try DurableTables(jobs.machine.database).damagedDatabases() == [number])
    }

    @Test func aRowOfNoDatabaseIsDamageOnlyIfALogLacksIt() throws {
        let epoch = try claim()
        try call(append(epoch, 1, tail: [1]))
        try jobs.machine.database.execute("INSERT INTO chunks VALUES (-1, 0, 0, x''), (1 << 60, 0, 0, x'')")
        #expect(try call(.page(epoch: epoch, lane: .tail, from: 0))?.chunks.count == 1)
        try jobs.machine.database.execute("UPDATE chunks SET id = id + (1 << 58) WHERE epoch > 0")
        #expect(throws: DatabaseError.self) { try call(.page(epoch: epoch, lane: .tail, from: 0)) }
    }
}
