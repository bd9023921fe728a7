package import Reactor

/// How far a node has come in switching to durable databases. From `switched` on there is no way back.
package enum DurableMode: UInt8, CaseIterable, Comparable, Sendable {
    case off = 0
    /// The node has a data directory.
    case willing = 1
    /// Its clients no longer reach the volatile databases 8 to 15.
    case switched = 2
    /// No node's clients do, so the old keys may move in.
    case complete = 3

    package static func < (left: DurableMode, right: DurableMode) -> Bool { left.rawValue < right.rawValue }
}

/// Decides one node's `DurableMode` from those of its peers (Durable rule 8). A pure core.
package struct DurableSwitch: Sendable {
    /// Whether the node has a data directory.
    private let isWanted: Bool
    /// Each peer's last reported mode. A missing node counts as off.
    package var peers: [NodeID: DurableMode] = [:]
    /// The mode on disk. Here `willing` means that the node has been willing since its first start.
    package var saved: DurableMode
    /// Until this time, a request for a volatile database may still be in flight.
    package var quietAt = MonotonicTime.zero
    /// The mode that ought to be on the disk.
    package private(set) var goal: DurableMode

    package init(isWanted: Bool, saved: DurableMode, isFirstStart: Bool) {
        self.isWanted = isWanted
        self.saved = saved
        goal = saved >= .switched ? saved : isWanted && (isFirstStart || saved == .willing) ? .willing : .off
    }

    /// Whether clients' databases 8 to 15 are the durable ones.
    package var meansDurable: Bool { goal != .off }

    /// The mode to report to peers. They rely on it, so it never runs ahead of the disk.
    package func reported(at now: MonotonicTime) -> DurableMode {
        if saved == .complete || (saved == .switched && now >= quietAt) { return saved }
        return isWanted || goal >= .switched ? .willing : .off
    }

    /// - Parameters:
    ///   - others: all other nodes that may have clients.
    ///   - hasAnySwitched: a source other than `peers` shows that some node has switched.
    package mutating func updateGoal(others: [NodeID], hasAnySwitched: Bool, at now: MonotonicTime) {
        let modes = others.map { peers[$0] ?? .off } + [reported(at: now)]
        if modes.contains(.complete) || modes.allSatisfy({ $0 == .switched }) {
            goal = .complete
        } else if hasAnySwitched || modes.contains(.switched) || !modes.contains(.off) {
            goal = max(goal, .switched)
        }
    }

    /// The nodes that the next step waits for.
    package func awaited(of others: [NodeID]) -> [NodeID] {
        others.filter { (peers[$0] ?? .off) < max(goal, .willing) }
    }
}
