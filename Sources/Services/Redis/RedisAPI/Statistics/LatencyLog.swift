import DequeModule

/// A loop's stalls that reached `latency-monitor-threshold`, for LATENCY. Used on its loop.
final class LatencyLog: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    struct Sample: Sendable, Equatable {
        /// Seconds since 1970.
        let time: UInt64
        let milliseconds: UInt64
    }

    /// At most one sample per second, oldest first.
    private(set) var samples = Deque<Sample>()
    /// The worst since the last reset.
    private(set) var worst: UInt64 = 0

    /// As many as Redis keeps.
    static let samplesMax = 160
    /// The one event that is watched.
    static let event = "event-loop"

    func add(_ sample: Sample) {
        worst = max(worst, sample.milliseconds)
        if let latest = samples.last, latest.time == sample.time {
            guard sample.milliseconds > latest.milliseconds else { return }
            samples.removeLast()
        }
        samples.append(sample)
        if samples.count > Self.samplesMax { samples.removeFirst() }
    }

    func reset() {
        samples.removeAll()
        worst = 0
    }

    /// Merges the samples of several loops, keeping the worst of each second and only the newest `samplesMax`.
    static func merged(_ lists: [[Sample]]) -> [Sample] {
        var bySecond: [UInt64: UInt64] = [:]
        for sample in lists.joined() { bySecond[sample.time] = max(bySecond[sample.time] ?? 0, sample.milliseconds) }
        let merged = bySecond.sorted { $0.key < $1.key }.map { Sample(time: $0.key, milliseconds: $0.value) }
        return Array(merged.suffix(samplesMax))
    }
}
