import Cluster
import Reactor

/// Decides which refused connections are logged. A refused node redials several times a second until the cause is
/// fixed, so each kind of refusal is logged once, and then once an hour with its count. A pure core.
struct RefusalLog {
    private struct Kind: Hashable {
        /// Nil if the peer has not identified itself.
        let node: NodeID?
        let reason: GoodbyeReason
        let isByPeer: Bool
    }

    private var logged: [Kind: (at: MonotonicTime, repeats: Int)] = [:]

    static let interval = Interval.hours(1)
    /// Without a secret, a peer can claim any node id. Beyond this many kinds, new ones are counted without their id.
    static let kindsMax = 1_000

    /// Returns how often this refusal was suppressed since it was last logged, or nil if it should not be logged now.
    mutating func note(_ node: NodeID?, _ rejection: LinkRejection, at now: MonotonicTime) -> Int? {
        var kind = Kind(node: node, reason: rejection.reason, isByPeer: rejection.isByPeer)
        if logged[kind] == nil, logged.count >= Self.kindsMax {
            kind = Kind(node: nil, reason: rejection.reason, isByPeer: rejection.isByPeer)
        }
        if let last = logged[kind], now < last.at + Self.interval {
            logged[kind]?.repeats += 1
            return nil
        }
        defer { logged[kind] = (now, 0) }
        return logged[kind]?.repeats ?? 0
    }

    /// Called when the node is accepted, so that its next refusal is logged at once.
    mutating func forget(_ node: NodeID) { logged = logged.filter { $0.key.node != node } }
}
