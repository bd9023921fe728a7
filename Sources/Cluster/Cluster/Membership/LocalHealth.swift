package import Reactor

/// How far this node may trust its own view of others (Lifeguard §IV-A, "local health").
///
/// The only input is the lag of the node's own loop. A lagging node reads late and would mistake that for silence from
/// its peers, so it waits longer before accusing them. Peers do not affect the score: silent members, even many, do not
/// slow down detection.
package struct LocalHealth: Sendable {
    /// 0 means healthy.
    package private(set) var score = 0
    /// The worst lag of the last round. Heartbeats report it.
    package private(set) var lag = Interval.zero
    private var worst = Interval.zero

    package static let scoreMax = 7

    package init() {}

    /// The factor applied to timeouts.
    package var multiplier: UInt64 { UInt64(score) + 1 }

    package mutating func observe(lag: Interval) {
        worst = max(worst, lag)
    }

    /// Starts a heartbeat round. A late round adds a point to the score, and a punctual one removes a point.
    package mutating func nextRound(heartbeat: Interval) {
        score = worst > heartbeat / 2 ? min(score + 1, Self.scoreMax) : max(score - 1, 0)
        lag = worst
        worst = .zero
    }
}
