import Reactor

/// The times of the last 2.5 to 5 minutes, in buckets that are exact to about 3 %. Prometheus' buckets are too wide to
/// tell three seconds from five. A pure value.
struct RecentTimes {
    private struct Period {
        var number: UInt64 = 0
        /// By bucket, up to the highest that has any.
        var counts: [Int] = []
    }

    private var current = Period()
    private var previous = Period()

    private static let periodMilliseconds: UInt64 = 150_000
    /// Each doubling of the time has 2^4 buckets.
    private static let fineBits = 4

    mutating func add(_ milliseconds: UInt64, at now: MonotonicTime) {
        let number = Self.period(at: now)
        if number != current.number { previous = exchange(&current, with: Period(number: number)) }
        let bucket = Self.bucket(of: milliseconds)
        if bucket >= current.counts.count {
            current.counts += repeatElement(0, count: bucket + 1 - current.counts.count)
        }
        current.counts[bucket] += 1
    }

    /// By nearest rank, in milliseconds. Empty if there is no recent time.
    static func quantiles(_ shares: [Double], of all: [RecentTimes], at now: MonotonicTime) -> [(Double, UInt64)] {
        let periods = all.flatMap { [$0.current, $0.previous] }.filter { $0.number + 1 >= period(at: now) }
        var counts = [Int](repeating: 0, count: periods.map(\.counts.count).max() ?? 0)
        for period in periods { for (bucket, count) in period.counts.enumerated() { counts[bucket] += count } }

        let total = counts.reduce(0, +)
        return shares.compactMap { share in
            var left = max(1, Int((share * Double(total)).rounded(.up)))
            let bucket = counts.firstIndex { count in
                left -= count
                return left <= 0
            }
            return bucket.map { (share, middle(of: $0)) }
        }
    }

    private static func period(at now: MonotonicTime) -> UInt64 { now.since(.zero).milliseconds / periodMilliseconds }

    /// Short times have a bucket each. Longer ones go by their highest five bits.
    private static func bucket(of milliseconds: UInt64) -> Int {
        let shift = max(0, UInt64.bitWidth - milliseconds.leadingZeroBitCount - fineBits - 1)
        return shift << fineBits + Int(milliseconds >> UInt64(shift))
    }

    private static func middle(of bucket: Int) -> UInt64 {
        let shift = max(0, bucket >> fineBits - 1)
        return UInt64(bucket - shift << fineBits) << UInt64(shift) + (1 << UInt64(shift)) / 2
    }
}
