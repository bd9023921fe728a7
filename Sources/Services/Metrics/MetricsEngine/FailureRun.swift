package import Cluster
package import Reactor

/// The failures of a route or an operation since its last success. A pure core.
///
/// A rate of errors says nothing on a quiet site, but a run does. Failures count only if they are some seconds apart,
/// so that one burst is no run.
package struct FailureRun: Hashable, Sendable {
    package private(set) var succeededAt = WallTime.zero
    /// Up to `length` failures, oldest first and ending with the latest. All are after `succeededAt`, and at least
    /// `gapMin` apart.
    private var failures: [WallTime] = []

    private static let length = 3
    private static let gapMin = Interval.seconds(15)
    /// Failures that are further apart make no run. A daily cron route may rest for a weekend.
    private static let gapMax = Interval.hours(74)
    /// A run ends after this long without a failure, or after twice its longest gap if that is longer.
    private static let quietTimeMin = Interval.hours(6)
    /// A run with a gap this long is daily, and ends only after `gapMax`. Otherwise each Sunday would end it.
    private static let dailyGapMin = Interval.hours(12)
    /// A full table keeps a series for this long after a failure that has not made a run yet.
    private static let keptTime = Interval.hours(12)

    package init() {}

    /// The run of a cluster, from those of its nodes.
    package init(merging runs: [FailureRun]) {
        succeededAt = runs.map(\.succeededAt).max() ?? .zero
        for time in runs.flatMap(\.failures).sorted() { fail(at: time) }
    }

    /// A success wins over a failure of the same millisecond.
    mutating func succeed(at time: WallTime) {
        succeededAt = max(succeededAt, time)
        if !failures.isEmpty { failures.removeAll { $0 <= time } }
    }

    mutating func fail(at time: WallTime) {
        guard time > succeededAt, failures.last.map({ time >= $0 + Self.gapMin }) ?? true else { return }
        if failures.count == Self.length {
            // The retries of a nightly route must not push out the gap that shows it to be nightly.
            let firstGap = failures[1].since(failures[0])
            failures.remove(at: firstGap <= Self.gapMax && firstGap > time.since(failures[1]) ? Self.length - 1 : 0)
        }
        failures.append(time)
    }

    /// Takes the success of `other`, and its failures if it is failing.
    mutating func adopt(_ other: FailureRun, at now: WallTime) {
        succeed(at: other.succeededAt)
        if other.isFailing(at: now) { self = FailureRun(merging: [self, other]) }
    }

    /// Orders runs by their length, and then by their latest failure.
    var gravity: (Int, WallTime) { (failures.count, failures.last ?? .zero) }

    /// Whether it is failing, or has a failure that can still become part of a run.
    func canCount(at now: WallTime) -> Bool { hasFailed(within: Self.gapMax, at: now) || isFailing(at: now) }

    func isWorthKeeping(at now: WallTime) -> Bool { hasFailed(within: Self.keptTime, at: now) || isFailing(at: now) }

    package func isFailing(at now: WallTime) -> Bool {
        guard failures.count == Self.length else { return false }
        let gap = zip(failures, failures.dropFirst()).map { $1.since($0) }.max() ?? .zero
        let quietTime = gap >= Self.dailyGapMin ? Self.gapMax : max(Self.quietTimeMin, 2 * gap)
        return gap <= Self.gapMax && hasFailed(within: quietTime, at: now)
    }

    private func hasFailed(within time: Interval, at now: WallTime) -> Bool {
        failures.last.map { now < $0 + time } ?? false
    }
}

extension FailureRun {
    package func write(to writer: inout WireWriter) {
        writer.append(succeededAt)
        writer.append(list: failures) { $0.append($1) }
    }

    package init(reading reader: inout WireReader) throws(WireError) {
        succeededAt = try reader.time()
        let times = try reader.list(max: Self.length) { reader throws(WireError) in try reader.time() }
        guard times.allSatisfy({ $0.milliseconds < 1 << 48 }) else { throw .invalid }
        for time in times { fail(at: time) }
    }
}
