import Reactor
import Synchronization

/// Recent results of PFCOUNT, by a hash of the string. Redis keeps the count in the string, which here would turn a
/// read into a replicated write. Shared by all loops.
final class RecentCounts: Sendable {
    static let shared = RecentCounts()

    private final class Slot: Sendable {
        let hashAndCount = Atomic(WordPair(first: 0, second: 0))
    }

    private let slots = (0..<1_024).map { _ in Slot() }
    private let secret: HashSecret

    private init() {
        var random = SystemRandom()
        secret = HashSecret(using: &random)
    }

    func count(of string: Span<UInt8>) throws(CommandError) -> Int64 {
        let hash = UInt(secret.hash(string))
        let slot = slots[Int(hash % UInt(slots.count))]
        let known = slot.hashAndCount.load(ordering: .relaxed)
        guard known.first != hash else { return Int64(known.second) }
        let count = try HyperLogLog(string).count
        slot.hashAndCount.store(WordPair(first: hash, second: UInt(clamping: count)), ordering: .relaxed)
        return count
    }
}
