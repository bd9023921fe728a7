import Web

/// How many reads of the cache hit and missed in the last minute, from counters that only ever grow.
struct CacheReads {
    struct Counts: Equatable {
        var hits = 0
        var misses = 0
    }

    /// One for each second in which somebody looked, the oldest first.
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
        samples.removeAll { $0.second + Self.secondsMax < second }
    }

    var lastMinute: Counts {
        guard let first = samples.first?.counts, let last = samples.last?.counts else { return Counts() }
        return Counts(hits: last.hits - first.hits, misses: last.misses - first.misses)
    }
}
