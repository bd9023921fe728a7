import Cluster

/// Decides which refused connections the log mentions. A refused node dials again several times a second, for as long
/// as nobody mends the cause: each kind of refusal is logged once, and then once an hour with its count. A pure core.
struct RefusalLog {
    private struct Kind: Hashable {
        /// Nil: it has not said which node it is.
        let node: NodeID?
        let reason: GoodbyeReason
        let isByPeer: Bool
    }

    private var logged: [Kind: (at: UInt64, repeats: Int)] = [:]

    /// Milliseconds.
    static let interval: UInt64 = 3_600_000
    /// Without a secret anybody may claim to be any node. Beyond this many kinds, names no longer tell them apart.
    static let kindsMax = 1_000

    /// How often the same has happened since it was last logged; nil: not to be logged now.
    mutating func note(_ node: NodeID?, _ rejection: LinkRejection, at now: UInt64) -> Int? {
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

    /// The node was let in: what happens to it from now on is news.
    mutating func forget(_ node: NodeID) { logged = logged.filter { $0.key.node != node } }
}
