import Web

/// How many reads of the cache hit and missed in the last minute, from counters that only ever grow.
struct CacheReads {
    struct Counts: Equatable {
        var hits = 0
        var misses = 0
    }

    /// One for each second in which somebody looked, the oldest first. Only the first can be over a minute old.
    private var samples: [(second: UInt64, counts: Counts)] = []

    private static let secondsMax: UInt64 = 60

    /// Takes the counters from `families`, as they are at `second`.
    mutating func note(_ families: [MetricFamily], at second: UInt64) {
        func total(_ name: String) -> Int { Int(MetricFamily.value(name, in: families) ?? 0) }
        let counts = Counts(hits: total(MetricName.cacheHits), misses: total(MetricName.cacheMisses))
        // Counters start at zero, so reads before the first sample count too.
        if samples.isEmpty { samples.append((second - min(second, 1), Counts())) }
        if samples.last?.second == second { samples.removeLast() }
        samples.append((second, counts))
        while samples.count > 1, samples[1].second + Self.secondsMax <= second { samples.removeFirst() }
    }

    /// Samples can be five seconds apart, so the counters of a minute ago are interpolated.
    var lastMinute: Counts {
        guard samples.count > 1, let last = samples.last else { return Counts() }
        let first = samples[0]
        let next = samples[1]
        let excess = Int(max(last.second - first.second, Self.secondsMax) - Self.secondsMax)
        let gap = Int(max(next.second - first.second, 1))
        func count(_ kind: KeyPath<Counts, Int>) -> Int {
            let start = first.counts[keyPath: kind]
            return last.counts[keyPath: kind] - start - (next.counts[keyPath: kind] - start) * excess / gap
        }
        return Counts(hits: count(\.hits), misses: count(\.misses))
    }
}
