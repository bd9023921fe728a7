package import Reactor

/// A leader's timetable for one partition and term: decides which ticks are due (job rule: ticks). A pure core.
///
/// Only the leader reads zone rules, so copies with different tzdata cannot diverge. A deleted schedule stays here
/// until its next firing is refused.
package struct Scheduler: Sendable {
    private struct Item: Sendable {
        let timing: ScheduleTiming
        /// The next tick. Nil if this node does not know the zone, or no future time matches.
        let next: WallTime?
    }

    /// All schedules that were changed up to this revision are here.
    package private(set) var revision: UInt64 = 0
    /// When the next tick is due.
    package private(set) var deadline = WallTime.never
    /// Zones of schedules that cannot fire, because this node has no rules for them.
    package private(set) var missingZones: Set<String> = []

    private var items: [UInt64: Item] = [:]
    private var zones: [String: ZoneRules] = [:]
    /// The highest `last`.
    private var latest = WallTime.zero

    /// A tick that is at most this late gets a job of its own.
    private static let grace = Interval.minutes(1)
    /// A `last` that is further ahead than this comes from a wrong clock.
    private static let leadMax = Interval.hours(1)

    package init() {}

    package var isEmpty: Bool { items.isEmpty }

    /// Deleted schedules have piled up, so the scheduler should be rebuilt.
    package var isCluttered: Bool { items.count > 2 * JobLimits.schedulesMax }

    /// The zones whose rules `adopt` needs.
    package func unknownZones(in timings: [ScheduleTiming]) -> Set<String> {
        Set(timings.map(\.zone).filter { zones[$0] == nil })
    }

    /// Takes the answer to `JobQuery.timings(after: revision)`, which was asked when the partition was at `current`.
    package mutating func adopt(_ timings: [ScheduleTiming], current: UInt64, zones: [String: ZoneRules]) {
        self.zones.merge(zones) { $1 }
        let isComplete = timings.count < JobLimits.rowsPerPageMax
        revision = max(revision, timings.last?.revision ?? 0, isComplete ? current : 0)
        replace([], with: timings)
    }

    /// Takes the answer to `firings`: their schedules as they are now.
    package mutating func replace(_ firings: [Firing], with timings: [ScheduleTiming]) {
        for firing in firings { items[firing.number] = nil }
        for timing in timings {
            let next = zones[timing.zone].flatMap { (try? Cron(timing.cron))?.next(after: timing.last, in: $0) }
            items[timing.number] = timing.isPaused ? nil : Item(timing: timing, next: next)
        }
        deadline = .never
        latest = .zero
        missingZones = []
        for item in items.values {
            deadline = min(deadline, item.next ?? .never)
            latest = max(latest, item.timing.last)
            if item.next == nil, zones[item.timing.zone] == nil { missingZones.insert(item.timing.zone) }
        }
    }

    /// Returns as many due firings as fit into one entry, the most overdue first.
    package func due(at now: WallTime) -> [Firing] {
        guard deadline <= now || latest > now + Self.leadMax else { return [] }
        let due = items.values.compactMap { item in firing(item, at: now).map { ($0, item.next, item.timing.size) } }
        var bytes = 0
        return due.sorted { ($0.1 ?? .zero, $0.0.number) < ($1.1 ?? .zero, $1.0.number) }.prefix(
            JobLimits.jobsPerEntryMax
        )
        .prefix { _, _, size in
            defer { bytes += size }
            return bytes < JobLimits.leaseBytesMax
        }.map(\.0)
    }

    private func firing(_ item: Item, at now: WallTime) -> Firing? {
        let timing = item.timing
        var firing = Firing(number: timing.number, revision: timing.revision, last: timing.last, through: now)
        guard timing.last <= now + Self.leadMax else { return firing }
        guard let next = item.next, next <= now else { return nil }
        let isMissed = next + Self.grace < now
        firing.through = isMissed ? now - Self.grace - .milliseconds(1) : next
        firing.tick = isMissed && timing.skipsMissed ? nil : next
        return firing
    }
}
