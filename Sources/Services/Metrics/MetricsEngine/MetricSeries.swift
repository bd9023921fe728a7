import Cluster
import Reactor

/// The values of one series over the last hour, in a constant 24,640 bytes; 6,720 if they are no durations.
package struct MetricSeries: Sendable {
    let key: SeriesKey
    /// Since the series began.
    private(set) var total = Tally()
    /// The value reported last, and when.
    private(set) var latest: (value: Double, time: WallTime) = (0, .zero)
    /// The later of `latest` and the newest value seen at another node, which may restart and forget it.
    private(set) var newest: (value: Double, time: WallTime) = (0, .zero)
    private(set) var usedAt = MonotonicTime.zero
    /// Empty unless `key.hasRuns`.
    var runs = FailureRuns()
    private var seconds = TallyRing(slots: 60)
    private var hour = TallyRing(slots: longSlotCount)
    private var durations: HistogramRing?

    /// Milliseconds of a slot of the hour, and of a histogram.
    static let longSlot: UInt64 = 10_000
    static let longSlotCount = 360

    init(_ key: SeriesKey) {
        self.key = key
        // Six that are full, and the one that is being filled.
        durations = key.kind.isTimed ? HistogramRing(slots: 7) : nil
    }

    mutating func record(_ value: Double, isError: Bool = false, at now: Moment) {
        total += Tally(count: 1, errors: isError ? 1 : 0, sum: value)
        latest = (value, now.wall)
        newest = latest
        usedAt = now.monotonic
        seconds.add(isError: isError, value: value, in: now.monotonic.wholeSeconds)
        hour.add(isError: isError, value: value, in: now.monotonic.milliseconds / Self.longSlot)
        durations?.record(microseconds: UInt64(value), in: now.monotonic.milliseconds / Self.longSlot)
    }

    mutating func adoptIfNewer(_ value: Double, reportedAt time: WallTime) {
        if time > newest.time { newest = (value, time) }
    }

    func lastMinute(at now: Moment) -> Tally { seconds.sum(last: 60, upTo: now.monotonic.wholeSeconds) }

    /// Adds the durations of the last minute, plus up to ten more seconds.
    func addDurations(to histogram: inout DurationHistogram, at now: Moment) {
        durations?.add(to: &histogram, upTo: now.monotonic.milliseconds / Self.longSlot)
    }

    func recent(at now: Moment) -> RecentSeries {
        var recent = RecentSeries(key)
        recent.minute = lastMinute(at: now)
        recent.hour = hour.sum(last: Self.longSlotCount, upTo: now.monotonic.milliseconds / Self.longSlot)
        (recent.value, recent.time) = newest
        guard key.kind.isTimed, recent.minute.count > 0 else { return recent }
        var histogram = DurationHistogram()
        addDurations(to: &histogram, at: now)
        recent.durations = histogram
        return recent
    }

    /// The tally of a ten-second slot. `slot` is the monotonic time divided by `longSlot`.
    func tally(ofSlot slot: UInt64) -> Tally { hour[slot] }
}
