import Cluster
import Raft
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct JobDatabaseTests {
    private let copy: JobDatabase
    private let enqueue = JobCommand.enqueue(EnqueueRequest(queue: "mail", jobs: [.make()]))
    private let start: WallTime = 1_766_000_000_000

    init() throws { copy = try TestJobStore.opening(nil, .found).open(JobStoreSettings()) }

    /// As a follower would, with an entry that is committed.
    private func apply(_ bytes: [UInt8]) throws -> JobAnswer {
        let index = try copy.status().applied.next
        var write = RaftWrite(number: index.rawValue, committed: index)
        write.entries = [RaftEntry(index: index, term: Term(rawValue: 1), .command(bytes))]
        let results = try copy.stage([.write(write)])
        try copy.commit()
        return results.answers[0].answer
    }

    @Test func aRequestIsKnownAgainThoughTheNextLeadersClockIsHoursAhead() throws {
        let id = WriteID(high: 1, low: 1)
        let first = try apply(JobEntry(enqueue, id: id, time: start).bytes)
        let later = start + .hours(3)
        #expect(try apply(JobEntry(enqueue, id: id, time: later).bytes) == first)
        for step: UInt64 in 1...12 { _ = try apply(JobEntry(enqueue, time: later + step * 10_000).bytes) }
        #expect(try apply(JobEntry(enqueue, id: id, time: later).bytes) != first, "but not for ever")
    }

    @Test func aDamagedEntryIsNotSentToFollowers() throws {
        _ = try apply(JobEntry(enqueue, time: start).bytes)
        let first = LogIndex(rawValue: 1)
        #expect(try copy.log.read(first, through: first, bytesMax: 1).count == 1)
        try copy.database.execute("UPDATE entries SET term = 2")
        #expect(throws: DatabaseError.self) { try copy.log.read(first, through: first, bytesMax: 1) }
    }

    @Test func anEntryOfALaterReleaseStopsTheCopyAndAMalformedOneDoesNot() throws {
        #expect(try apply(Array(JobEntry(enqueue, time: start).bytes.dropLast())) == .refused(.conflict))
        #expect(throws: DatabaseError.self) { try apply([1, 200, 0]) }
    }

    /// Logs keep ticks, so their layout is for ever.
    @Test func aTickKeepsItsLayout() throws {
        let zeros = [UInt8](repeating: 0, count: 7)
        let parts: [[UInt8]] = [[1, 9, 5], zeros, [1, 2], zeros, [3], zeros, [4], zeros, [1, 6, 0, 0, 0]]
        let bytes = Array(parts.joined())
        let tick = JobTick(
            time: 5, leasesMayEnd: true, retention: JobRetention(count: 2, age: 3, bytes: 4), retentionCursor: 6)
        #expect(tick.bytes == bytes)
        #expect(try JobTick(reading: bytes.span) == tick)
    }
}
