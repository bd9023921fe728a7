package import Reactor

/// Decides when a starting node has joined: when it has heard of every other member or has waited long enough. Until
/// then, the rest of the cluster wrongly looks down. The gate never closes again. A pure core.
package struct JoinGate: Sendable {
    package private(set) var isOpen = false
    /// When the gate opens even if members are missing.
    package let opensAt: MonotonicTime

    /// The node waits for an unheard member as long as it takes to suspect a silent one.
    package init(startingAt now: MonotonicTime, patience: Interval) {
        opensAt = now + patience
    }

    /// Checks the members. Returns true if this call opened the gate.
    package mutating func openIfDue(_ members: [Member], now: MonotonicTime) -> Bool {
        guard !isOpen, now >= opensAt || members.allSatisfy({ $0.identity != nil }) else { return false }
        isOpen = true
        return true
    }
}
