/// The gossip queue: the members whose claims are being spread, and how many more times to send each.
///
/// It stores only ids. The claim is looked up when a message is sent, so a rumour is never older than the sender's
/// view. Each is sent `3 · log2(n + 1)` times (SWIM §4.1), least-sent first. The number of members bounds the queue.
struct Rumours: Sendable {
    private var queue: [NodeID] = []
    private var tellingsLeft: [NodeID: Int] = [:]

    /// How often each node sends a rumour in a cluster of `nodes`: three times the bit length of that number.
    static func retransmitLimit(nodes: Int) -> Int { 3 * (Int.bitWidth - nodes.leadingZeroBitCount) }

    var isEmpty: Bool { queue.isEmpty }

    /// Starts or restarts the rumour about `id`, at the front of the queue.
    mutating func add(_ id: NodeID, tellings: Int) {
        if tellingsLeft.updateValue(tellings, forKey: id) != nil { queue.removeAll { $0 == id } }
        queue.insert(id, at: 0)
    }

    mutating func remove(_ id: NodeID) {
        if tellingsLeft.removeValue(forKey: id) != nil { queue.removeAll { $0 == id } }
    }

    /// Takes the claims for one message, up to `bytesMax` in total. `claim` looks up a member's current claim.
    mutating func selectClaims(bytesMax: Int, claim: (NodeID) -> MemberClaim?) -> [MemberClaim] {
        var claims: [MemberClaim] = []
        var taken = 0
        var bytes = 0
        var again: [NodeID] = []
        for id in queue {
            let told = claim(id)
            bytes += told?.encodedLength ?? 0
            guard bytes <= bytesMax else { break }
            taken += 1
            guard let told, let left = tellingsLeft[id] else {
                tellingsLeft[id] = nil
                continue
            }
            claims.append(told)
            tellingsLeft[id] = left > 1 ? left - 1 : nil
            if left > 1 { again.append(id) }
        }
        queue.removeFirst(taken)
        queue += again
        return claims
    }
}
