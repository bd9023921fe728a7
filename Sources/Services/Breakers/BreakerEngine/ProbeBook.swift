import Cluster
import Reactor

/// How a call ended, as its caller reports it.
package enum CallOutcome: UInt8, Sendable {
    case success = 0
    case failure = 1
    /// Says nothing about the service.
    case ignored = 2
}

/// The probes of one half-open epoch, at the owner: which nodes have them, and what came of them.
///
/// Each probe has a number that is never used again, so that a message which comes twice changes nothing.
struct ProbeBook: Hashable, Sendable {
    private(set) var free: Int
    /// Given to nodes and not settled.
    private(set) var out: [UInt32: PeerIdentity] = [:]
    private(set) var successes = 0
    private(set) var failures = 0
    private var latest: UInt32 = 0
    /// When a node with refused callers first found no probe.
    var shortSince: MonotonicTime?

    init(count: Int) { free = count }

    /// All that are left.
    mutating func grantAll(to peer: PeerIdentity) -> [UInt32] {
        let numbers = (0..<UInt32(free)).map { latest + 1 + $0 }
        for number in numbers { out[number] = peer }
        latest += UInt32(free)
        free = 0
        return numbers
    }

    /// A new probe beyond the free ones, unless `peer` has one.
    mutating func grantExtra(to peer: PeerIdentity) -> [UInt32] {
        guard !out.values.contains(peer) else { return [] }
        latest += 1
        out[latest] = peer
        return [latest]
    }

    /// Takes back those of `peer` that it does not have: the answer that gave them was lost.
    mutating func reclaim(from peer: PeerIdentity, except probes: [UInt32]) {
        for (number, holder) in out where holder == peer && !probes.contains(number) { settle(number, .ignored) }
    }

    mutating func settle(_ number: UInt32, _ outcome: CallOutcome) {
        guard out.removeValue(forKey: number) != nil else { return }
        switch outcome {
        case .success: successes += 1
        case .failure: failures += 1
        case .ignored: free += 1
        }
    }
}
