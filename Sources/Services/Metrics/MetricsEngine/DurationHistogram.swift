/// How many durations were about how long: 640 buckets from 0.1 ms to 100 s, 32 to each doubling.
///
/// The middle of a bucket is at most 1.6 % from any duration in it. Histograms of the same buckets add up exactly, so
/// percentiles of a cluster are taken from the sum of its nodes' histograms; percentiles themselves never merge.
package struct DurationHistogram: Equatable, Sendable {
    static let bucketCount = 640
    /// Buckets to each doubling.
    private static let steps: UInt64 = 32
    /// Microseconds of the shortest duration that is told from shorter ones.
    private static let shortest: UInt64 = 100

    package private(set) var buckets = [UInt64](repeating: 0, count: bucketCount)
    package private(set) var count: UInt64 = 0

    package init() {}

    package mutating func record(microseconds: UInt64) { add(1, at: Self.bucket(of: microseconds)) }

    mutating func add(_ number: UInt64, at bucket: Int) {
        buckets[bucket] &+= number
        count &+= number
    }

    package static func += (left: inout DurationHistogram, right: DurationHistogram) {
        for index in left.buckets.indices { left.buckets[index] &+= right.buckets[index] }
        left.count &+= right.count
    }

    /// Microseconds that `share` (0 to 1) of all durations did not exceed; 0 without any.
    package func percentile(_ share: Double) -> Double {
        let rank = max(1, UInt64((share * Double(count)).rounded(.up)))
        var passed: UInt64 = 0
        for (index, number) in buckets.enumerated() {
            passed &+= number
            if passed >= rank { return Self.middle(of: index) }
        }
        return 0
    }

    static func bucket(of microseconds: UInt64) -> Int {
        let scaled = min(microseconds, 1 << 40) * steps / shortest
        guard scaled >= steps else { return 0 }
        // The five bits below the highest one choose the bucket within its doubling.
        let doubling = 63 - scaled.leadingZeroBitCount - steps.trailingZeroBitCount
        return min(bucketCount - 1, doubling * Int(steps) + Int(scaled >> UInt64(doubling) - steps))
    }

    private static func middle(of bucket: Int) -> Double {
        let doubling = bucket / Int(steps)
        let step = bucket % Int(steps)
        return (Double(steps) + Double(step) + 0.5) * Double(UInt64(1) << doubling) * Double(shortest) / Double(steps)
    }
}

/// Histograms of the latest slots of time; see `TallyRing`. One array, because a series must cost the same for ever.
struct HistogramRing: Sendable {
    private var counters: [UInt32]
    private let slotCount: Int
    private var latest: UInt64 = 0

    init(slots count: Int) {
        slotCount = count
        counters = Array(repeating: 0, count: count * DurationHistogram.bucketCount)
    }

    mutating func record(microseconds: UInt64, in slot: UInt64) {
        advance(to: slot)
        counters[start(of: latest) + DurationHistogram.bucket(of: microseconds)] &+= 1
    }

    /// Adds the counts of all slots that have not expired.
    func add(to histogram: inout DurationHistogram, upTo slot: UInt64) {
        for age in 0..<UInt64(slotCount) where age <= slot {
            let wanted = slot - age
            guard wanted <= latest, latest - wanted < UInt64(slotCount) else { continue }
            let start = start(of: wanted)
            for bucket in 0..<DurationHistogram.bucketCount where counters[start + bucket] > 0 {
                histogram.add(UInt64(counters[start + bucket]), at: bucket)
            }
        }
    }

    private func start(of slot: UInt64) -> Int { Int(slot % UInt64(slotCount)) * DurationHistogram.bucketCount }

    private mutating func advance(to slot: UInt64) {
        guard slot > latest else { return }
        for step in 0..<min(slot - latest, UInt64(slotCount)) {
            let start = start(of: slot - step)
            for index in start..<start + DurationHistogram.bucketCount { counters[index] = 0 }
        }
        latest = slot
    }
}
