import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct SchedulerTests {
    private let jobs: UpgradedMachine
    private let start = time("2027-01-01T00:00:00Z")
    private static let (minute, hour) = (Interval.minutes(1), Interval.hours(1))

    init() throws { jobs = try UpgradedMachine() }

    private func change(_ id: String, _ change: ScheduleRequest.Change, at now: WallTime) throws {
        var request = ScheduleRequest(ScheduleName(queue: "q", id: id), change)
        request.now = now
        try jobs.apply(.schedule(request))
    }

    private func put(_ id: String, _ cron: String, in zone: String = "UTC", skips: Bool = false, at now: WallTime)
        throws
    {
        var schedule = Schedule(cron: cron, zone: zone, job: .make(id, "\(now)"))
        schedule.skipsMissed = skips
        try change(id, .put(schedule, isPaused: nil, rules: nil), at: now)
    }

    private func load(_ leader: inout Scheduler) throws {
        while case let current = jobs.machine.automation.schedules.revision, leader.revision < current,
            case .timings(let timings) = try jobs.machine.answer(.timings(after: leader.revision))
        {
            leader.adopt(timings, current: current, zones: ZoneRules.read(leader.unknownZones(in: timings)))
        }
    }

    /// Returns the number of entries that it took.
    @discardableResult
    private func run(_ leader: inout Scheduler, at now: WallTime) throws -> Int {
        try load(&leader)
        for entries in 0... {
            let firings = leader.due(at: now)
            guard !firings.isEmpty, case .timings(let timings) = try jobs.apply(.fire(firings)) else { return entries }
            leader.replace(firings, with: timings)
        }
        return 0
    }

    /// Takes the jobs that were enqueued since the last call.
    private func ticks() throws -> [String: [WallTime]] {
        var ticks: [String: [WallTime]] = [:]
        while case let leased = try jobs.lease(), !leased.isEmpty {
            for job in leased { ticks[job.type, default: []].append(time(String(job.tags[1].dropFirst(5)))) }
        }
        return ticks
    }

    /// Former leaders go on firing with what they knew, and each clock is off by its own amount.
    @Test(.optimisedOnly, arguments: 1...2 as ClosedRange<UInt64>)
    func eachTickOfAYearGetsOneJobWhoeverLeads(_ seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let all = [
            ("30 2 * * *", "Europe/Brussels"), ("30 1,2 * * *", "America/New_York"),
            ("15,45 1,2 * * sun", "Australia/Lord_Howe"), ("@every 7h", "UTC"),
        ]
        for (cron, zone) in all { try put(zone, cron, in: zone, at: start) }
        let end = start + .days(365)
        let expected = try all.map { try Cron($0).ticks(1_300, after: start, in: try zone($1)).filter { $0 <= end } }
        var leaders = [Scheduler(), Scheduler()]
        for tick in Set(expected.joined()).sorted() {
            for _ in 0..<3 {
                let index = Int.random(in: 0...1, using: &random)
                if Int.random(in: 0..<5, using: &random) == 0 { leaders[index] = Scheduler() }
                if Int.random(in: 0..<20, using: &random) == 0 { try put("UTC", all[3].0, at: tick) }
                let clocks = [
                    tick - 1, tick - .minutes(30), tick, tick + .random(in: 0...Self.minute, using: &random),
                ]
                try run(&leaders[index], at: clocks.randomElement(using: &random)!)
            }
            // A pause of up to 14 minutes, which is less than the time between any two ticks.
            try run(&leaders[0], at: tick + .random(in: 0 ... .minutes(14), using: &random))
        }
        let found = try ticks()
        for ((_, zone), ticks) in zip(all, expected) { #expect(found[zone] == ticks, "seed \(seed), \(zone)") }
        #expect(expected[0].count == 365)
    }

    @Test func ticksThatWereMissedGetOneJobOrNone() throws {
        try put("once", "* * * * *", at: start)
        try put("skip", "* * * * *", skips: true, at: start)
        var leader = Scheduler()
        try run(&leader, at: start + Self.hour + 5_000)
        #expect(try ticks() == ["once": [start + Self.minute, start + Self.hour], "skip": [start + Self.hour]])
    }

    @Test func aClockThatWasYearsAheadDoesNotSilenceASchedule() throws {
        try put("s", "@hourly", at: start)
        var leader = Scheduler()
        try run(&leader, at: start + 30_000 * Self.hour + Self.hour / 2)
        #expect(try ticks()["s"]?.count == 1)
        try run(&leader, at: start + Self.hour + 5)
        try run(&leader, at: start + 2 * Self.hour)
        #expect(try ticks() == ["s": [start + 2 * Self.hour]])
    }

    @Test func pausedChangedAndDeletedSchedulesDoNotFireTheirOldTicks() throws {
        for id in ["paused", "changed", "deleted"] { try put(id, "@hourly", at: start) }
        var leader = Scheduler()
        try load(&leader)
        let stale = leader.due(at: start + Self.hour)
        try change("paused", .setPaused(true), at: start)
        try put("paused", "@hourly", at: start + 1)
        try put("changed", "@daily", at: start)
        try change("deleted", .delete, at: start)
        try jobs.apply(.fire(stale))
        try run(&leader, at: start + 3 * Self.hour)
        try change("paused", .setPaused(false), at: start + 3 * Self.hour + 1)
        try run(&leader, at: start + 4 * Self.hour)
        #expect(try stale.count == 3 && ticks() == ["paused": [start + 4 * Self.hour]])
    }

    @Test func manySchedulesShareEntriesAndAnUnknownZoneIsNamed() throws {
        for number in 0..<2_500 { try put("s\(number)", "@hourly", at: start) }
        try put("lost", "@hourly", in: "Mars/Olympus", at: start)
        var leader = Scheduler()
        #expect(try run(&leader, at: start + Self.hour) == 3)
        #expect(jobs.count(.ready) == 2_500 && leader.missingZones == ["Mars/Olympus"])
    }
}
