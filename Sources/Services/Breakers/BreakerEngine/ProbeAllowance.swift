import Synchronization

/// The probes that a node may let through in one half-open epoch, shared by its loops: each is taken once.
package final class ProbeAllowance: Sendable {
    package let epoch: UInt64
    private let probes: [UInt32]
    private let takenCount = Atomic<Int>(0)

    package init(epoch: UInt64, _ probes: [UInt32]) {
        self.epoch = epoch
        self.probes = probes
    }

    /// The next probe; nil: there is none left.
    package func acquireProbe() -> UInt32? {
        // Read first: callers that are refused must not count up for ever.
        guard takenCount.load(ordering: .relaxed) < probes.count else { return nil }
        let index = takenCount.add(1, ordering: .relaxed).oldValue
        return index < probes.count ? probes[index] : nil
    }

    /// Lets nobody take any more. Returns those that are left.
    package func withdraw() -> [UInt32] {
        let taken = takenCount.exchange(probes.count, ordering: .relaxed)
        return Array(probes.dropFirst(taken))
    }
}
