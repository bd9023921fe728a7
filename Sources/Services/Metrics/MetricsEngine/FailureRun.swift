package import Cluster

/// The failures of a route or an operation since its last success. A pure core; times are milliseconds since 1970.
///
/// A rate of errors says nothing on a quiet site, but a run does. Failures count only if they are some seconds apart,
/// so that one burst is no run.
package struct FailureRun: Hashable, Sendable {
    package private(set) var succeededAt: UInt64 = 0
    /// The latest `length` failures, oldest first: all after `succeededAt`, and at least `gapMin` apart.
    private var failures: [UInt64] = []

    private static let length = 3
    private static let gapMin: UInt64 = 15_000
    /// A run ends after this long without a failure.
    private static let gapMax: UInt64 = 6 * 3_600_000

    package init() {}

    /// The run of a cluster, from those of its nodes.
    package init(merging runs: [FailureRun]) {
        succeededAt = runs.map(\.succeededAt).max() ?? 0
        for time in runs.flatMap(\.failures).sorted() { fail(at: time) }
    }

    /// A success wins over a failure of the same millisecond.
    mutating func succeed(at time: UInt64) {
        succeededAt = max(succeededAt, time)
        if !failures.isEmpty { failures.removeAll { $0 <= time } }
    }

    mutating func fail(at time: UInt64) {
        guard time > succeededAt, failures.last.map({ time >= $0 + Self.gapMin }) ?? true else { return }
        if failures.count == Self.length { failures.removeFirst() }
        failures.append(time)
    }

    /// Whether it has a failure that can still be part of a run.
    func hasFailed(at now: UInt64) -> Bool { failures.last.map { now < $0 + 2 * Self.gapMax } ?? false }

    package func isFailing(at now: UInt64) -> Bool {
        failures.count == Self.length
            && zip(failures, failures.dropFirst() + [now]).allSatisfy { $1 < $0 + Self.gapMax }
    }
}

extension FailureRun {
    package func write(to writer: inout WireWriter) {
        writer.append(succeededAt)
        writer.append(list: failures) { $0.append($1) }
    }

    package init(reading reader: inout WireReader) throws(WireFault) {
        succeededAt = try reader.number()
        let times = try reader.list(max: Self.length) { reader throws(WireFault) in try reader.number(UInt64.self) }
        guard times.allSatisfy({ $0 < 1 << 48 }) else { throw .invalid }
        for time in times { fail(at: time) }
    }
}
