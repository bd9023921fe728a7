import Cluster
import Raft
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct ClusterClockTests {
    private static let hour: Int64 = 3_600_000
    private static let start: Int64 = 1_800_000_000_000

    private static func moment(_ monotonic: MonotonicTime, error: Int64 = 0) -> Moment {
        Moment(monotonic: monotonic, wall: WallTime(milliseconds: UInt64(start + error) + monotonic.milliseconds))
    }

    /// `own` and `others`: by how much the clocks are wrong.
    private static func clock(own: Int64, others: [Int64], nodes: Int, after time: MonotonicTime) -> ClusterClock {
        var clock = ClusterClock(startingAt: 0)
        clock.compare(with: others.map { start + $0 }, nodes: nodes, at: moment(time, error: own))
        return clock
    }

    @Test(arguments: [
        (hour, [0, 0], 3, ClusterClock.Trust.agreed), (-hour, [0, 0], 3, .agreed), (0, [hour, 0], 3, .agreed),
        (hour, [0], 2, .disputed), (0, [hour], 3, .disputed), (hour, [hour, 0], 5, .disputed), (0, [], 1, .sole),
    ])
    func theMajorityHasTheTimeOrElseTheSlowest(own: Int64, others: [Int64], nodes: Int, trust: ClusterClock.Trust) {
        let clock = Self.clock(own: own, others: others, nodes: nodes, after: 5_000)
        #expect(clock.trust == trust)
        #expect(clock.wall(at: Self.moment(6_000, error: own)) == Self.moment(6_000).wall)
    }

    @Test func termsGoByTheSlowestClockEvenBeforeAnyIsTrusted() {
        #expect(
            Self.clock(own: Self.hour, others: [0], nodes: 3, after: 100).slowestStart?.milliseconds
                == UInt64(Self.start))
    }

    @Test func aNodeThatHearsNobodyWaitsThenIsCarefulThenTrustsItself() {
        let trust = [100, 5_000, 70_000].map { Self.clock(own: 0, others: [], nodes: 2, after: $0).trust }
        #expect(trust == [.unknown, .unchecked, .disputed])
    }

    @Test func aClockThatWasFoundWrongStaysSoWhenTheOthersGo() {
        var clock = Self.clock(own: Self.hour, others: [0], nodes: 2, after: 5_000)
        clock.compare(with: [], nodes: 2, at: Self.moment(90_000, error: Self.hour))
        #expect(clock.wall(at: Self.moment(90_000, error: Self.hour)) == Self.moment(90_000).wall)
    }

    @Test func anUncheckedLeaderGoesOnFromTheLastEntryAndGivesDelaysADate() {
        let status = JobDatabaseStatus(time: WallTime(milliseconds: UInt64(Self.start)))
        let (clock, moment) = (Self.clock(own: Self.hour, others: [], nodes: 2, after: 5_000), Self.moment(5_000))
        var keeper = PartitionClock(Term(rawValue: 2), status, JobStoreSettings(), clock, at: moment)
        #expect(keeper.time(at: Self.moment(15_000), status, clock) == status.time + 10_000)
        let enqueue = { start in JobCommand.enqueue(EnqueueRequest(queue: "q", jobs: [.make { $0.start = start }])) }
        #expect(keeper.translate(enqueue(.after(7)), time: 100, wall: 500) == enqueue(.at(507)))
        func wait(_ start: NewJob.Start) -> JobCommand {
            .step(StepRequest(id: .lowest, name: "a", .wait(JobToken(rawValue: 1), until: start)))
        }
        #expect(keeper.translate(wait(.after(7)), time: 100, wall: 500) == wait(.at(507)))
    }

    @Test func aTimeThatIsAheadIsSetBackAfterTenSeconds() {
        let (status, settings) = (
            JobDatabaseStatus(time: WallTime(milliseconds: UInt64(Self.start + Self.hour))), JobStoreSettings()
        )
        var keeper = PartitionClock(Term(rawValue: 2), status, settings, .machine, at: Self.moment(0))
        let rewinds = [0, 9_000, 10_000].map { (time: MonotonicTime) -> WallTime? in
            let entry = keeper.dueEntry(at: Self.moment(time), status, settings, .machine)
            return if case .rewind(let rewind) = entry { rewind.time } else { nil }
        }
        #expect(rewinds == [nil, nil, Self.moment(10_000).wall])
        #expect(keeper.lead ?? 0 > 3_500_000)
    }

    /// An enqueue that waited for the leader is proposed in the term's first millisecond, which is also that of the
    /// last entry.
    @Test func aRewindDividesTheEntriesOfTheMillisecondInWhichTheGapWasNoticed() throws {
        let (status, settings) = (
            JobDatabaseStatus(time: WallTime(milliseconds: UInt64(Self.start + Self.hour))), JobStoreSettings()
        )
        var keeper = PartitionClock(Term(rawValue: 2), status, settings, .machine, at: Self.moment(0))
        _ = keeper.dueEntry(at: Self.moment(0), status, settings, .machine)
        let enqueuedAt = keeper.time(at: Self.moment(0), status, .machine)
        let entry = keeper.dueEntry(at: Self.moment(10_000), status, settings, .machine)
        let bytes = try #require(entry?.bytes)
        let rewind = try JobRewind(reading: bytes.span)
        #expect(rewind.relativeSince > status.time)
        #expect(enqueuedAt > rewind.relativeSince)
    }

    /// Logs keep rewinds, so their layout is for ever.
    @Test func aRewindKeepsItsLayout() throws {
        let bytes: [UInt8] = [1, 10, 5, 0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0]
        #expect(JobRewind(time: 5, relativeSince: 6).bytes == bytes)
        #expect(try JobRewind(reading: bytes.span) == JobRewind(time: 5, relativeSince: 6))
    }
}
