import Cluster
import Reactor

/// The leases that count against a rate: a sliding window, because a fixed one lets twice the rate through around its
/// edge. Rates above 32 round their leases up to a grid, which bounds the list and costs at most 3 % of the rate.
struct RateWindow: Hashable, Sendable {
    private struct Grant: Hashable, Sendable {
        /// When these leases stop counting against the rate.
        let end: WallTime
        var count: Int
    }

    /// Sorted by `end`.
    private var grants: [Grant] = []

    private static let steps = 32

    var firstEnd: WallTime? { grants.first?.end }
    var lastEnd: WallTime? { grants.last?.end }

    func used(at time: WallTime) -> Int { grants.reduce(0) { $0 + ($1.end > time ? $1.count : 0) } }

    mutating func prune(at time: WallTime) { grants.removeAll { $0.end <= time } }

    mutating func add(_ count: Int, of rate: JobRate, at time: WallTime) {
        prune(at: time)
        guard count > 0 else { return }
        let step = rate.count > Self.steps ? rate.per / UInt64(Self.steps) + .milliseconds(1) : .milliseconds(1)
        // Always rounded up, because `time` is cut to the millisecond.
        let end = (time + rate.per).next(onGrid: step)
        if let last = grants.last, last.end >= end {
            grants[grants.count - 1].count += count
        } else {
            grants.append(Grant(end: end, count: count))
        }
    }

    /// Takes back the cost of a lease of that time. The window may have forgotten it, if the rate has changed since.
    mutating func refund(_ cost: Int, leasedAt start: WallTime, of rate: JobRate) {
        guard let index = grants.firstIndex(where: { $0.end > start + rate.per }) else { return }
        grants[index].count -= cost
        if grants[index].count <= 0 { grants.remove(at: index) }
    }

    /// Keeps the leases counting when the period changes, as if they had begun under the new one.
    mutating func convert(from old: JobRate?, to new: JobRate?, at time: WallTime) {
        guard let old, let new else {
            grants = []
            return
        }
        guard old.per != new.per else { return }
        prune(at: time)
        grants = grants.map { Grant(end: min($0.end - old.per, time) + new.per, count: $0.count) }
        prune(at: time)
    }

    /// When a job of this cost can start, if nothing else starts first. Nil if it can start now.
    func time(toCover cost: Int, of rate: JobRate, at time: WallTime) -> WallTime? {
        var excess = used(at: time) + min(max(cost, 1), rate.count) - rate.count
        var end: WallTime?
        for grant in grants where grant.end > time && excess > 0 {
            excess -= grant.count
            end = grant.end
        }
        return end
    }

    var bytes: [UInt8] {
        var writer = WireWriter(capacity: 16 * grants.count)
        for grant in grants {
            writer.append(grant.end)
            writer.append(UInt32(grant.count))
        }
        return writer.bytes
    }

    init() {}

    init(_ bytes: [UInt8]) {
        var reader = WireReader(bytes.span)
        while let end = try? reader.number(UInt64.self), let count = try? reader.number(UInt32.self) {
            // A damaged grant is forgotten.
            if end < StoredNumber.times.upperBound, count <= JobLimits.rateMax {
                grants.append(Grant(end: WallTime(milliseconds: end), count: Int(count)))
            }
        }
    }
}

extension JobLimit {
    /// How many more leases may begin now.
    func room(running: Int, _ window: RateWindow, at time: WallTime) -> Int {
        max(0, min(concurrency.map { $0 - running } ?? .max, rate.map { $0.count - window.used(at: time) } ?? .max))
    }
}
