import Cluster
import Reactor

/// The calls since the last success, however long ago that was. A quiet service never has enough calls in its window
/// for a failure rate, so its breaker opens on failures in a row.
///
/// Like the window it takes absolute counts for each second of each node, so a repeated report changes nothing. The
/// order of calls within a second is unknown: a second with a success ends the streak.
struct FailureStreak: Sendable {
    private struct Step: Sendable {
        let node: NodeID
        let second: UInt64
        /// The start of that second, on the owner's monotonic clock.
        let time: Int64
        var calls: Int
    }

    /// Ascending by time, all later than `succeededAt`.
    private var steps: [Step] = []
    private var succeededAt = Int64.min

    /// More than `failuresInARow` can be. Beyond it the first step stays, as it marks the start.
    private static let stepsMax = 256

    /// Calls that have failed or still hang.
    var count: Int { steps.reduce(0) { $0 + $1.calls } }
    /// The time from the first of them to the last.
    var span: Interval { steps.first.map { .milliseconds(UInt64(steps[steps.count - 1].time - $0.time)) } ?? .zero }

    /// `lead`: by how many milliseconds the clock of `node` is ahead of the owner's.
    mutating func addSecond(_ second: CallWindow.Second, of node: NodeID, lead: Int64) {
        let counts = second.total
        let time = Int64(min(second.number, 1 << 40)) * 1_000 - lead
        let known = steps.firstIndex { $0.node == node && $0.second == second.number }
        if counts.successes > 0 {
            if let known { steps.remove(at: known) }
            succeededAt = max(succeededAt, time)
            steps.removeAll { $0.time <= succeededAt }
        } else if let known {
            steps[known].calls = Int(counts.calls)
        } else if counts.calls > 0, time > succeededAt {
            let step = Step(node: node, second: second.number, time: time, calls: Int(counts.calls))
            steps.insert(step, at: steps.firstIndex { $0.time > time } ?? steps.count)
            if steps.count > Self.stepsMax { steps.remove(at: 1) }
        }
    }
}
