package import Reactor

package enum BreakerState: UInt8, CaseIterable, Sendable {
    /// Calls go through and are counted.
    case closed = 0
    /// Calls are refused.
    case open = 1
    /// Single calls go through, to find out whether the service has recovered.
    case halfOpen = 2
    /// An operator has opened it.
    case forcedOpen = 3
    /// An operator has switched it off: calls go through, and nothing is counted.
    case disabled = 4
    /// Calls go through and are counted, but never open it.
    case observe = 5

    package var word: String {
        switch self {
        case .closed: "closed"
        case .open: "open"
        case .halfOpen: "half_open"
        case .forcedOpen: "forced_open"
        case .disabled: "disabled"
        case .observe: "observe"
        }
    }

    package var isOpen: Bool { self == .open || self == .forcedOpen }
}

/// The decision of a breaker's owner. Every node keeps the latest one that it has received.
package struct BreakerVerdict: Hashable, Sendable {
    /// `closed`, `open` or `halfOpen`.
    package var state = BreakerState.closed
    /// Raised with every change of `state`: a time of the hybrid clock (see `Version`). Of two verdicts the one with
    /// the higher epoch counts. 0: nothing has been decided yet.
    package var epoch: UInt64 = 0
    /// While open: when probes are let through.
    package var until = MonotonicTime.zero
    /// How many times in a row it has opened without recovering.
    package var openings: UInt8 = 0
    /// Callers wait for probes, and there are none left: nodes give back those that they have no use for.
    package var lacksProbes = false
    /// In the window; of a breaker that is not closed, the calls that opened it.
    package var counts = CallCounts()
    /// Why it opened, for people.
    package var reason = ""

    package init() {}
}
