import Replication

/// Side effects of writes, such as keyspace events, that are held back until the writes have reached the copies.
///
/// Invariant: the effects that it holds have at most `bytesMax` bytes, and each is handed out once.
struct HeldEffects {
    private var byToken: [WriteToken: [(effect: () -> Void, bytes: Int)]] = [:]
    private var bytes = 0
    /// Effect tokens have the highest bit set, so they never collide with the tokens of requests, whose top bits are a
    /// loop's index.
    private var lastToken: UInt64 = 1 << 63

    static let bytesMax = 16 << 20

    /// A new token. Nil if there is no room for the effect, which must then run at once.
    mutating func makeToken(forBytes count: Int) -> WriteToken? {
        guard bytes + count <= Self.bytesMax else { return nil }
        lastToken += 1
        return WriteToken(rawValue: lastToken)
    }

    mutating func hold(_ effect: @escaping () -> Void, bytes count: Int, until token: WriteToken) {
        byToken[token, default: []].append((effect, count))
        bytes += count
    }

    /// Nil if the token belongs to a request instead.
    @inline(__always)
    mutating func take(for token: WriteToken) -> [(effect: () -> Void, bytes: Int)]? {
        byToken.isEmpty ? nil : byToken.removeValue(forKey: token)
    }

    /// An effect that was taken is about to run.
    mutating func noteRun(ofBytes count: Int) { bytes -= count }
}
