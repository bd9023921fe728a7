import CacheEngine
import Synchronization

/// Limits the size of a batch's answer, whose parts are built on several loops. It also charges those parts to the
/// cache's memory budget until the answer is handed to the connection. Without this limit, a small request could ask
/// for a large value a thousand times.
final class BatchAllowance: Sendable {
    /// The size limit of a batch's answer, in bytes.
    static let answerMax = 16 << 20
    /// The most bytes that one operation's result needs apart from its value: the other JSON members, or an error.
    static let resultMax = 1_024

    enum Refusal: Equatable {
        case answerTooLarge
        case noMemory
    }

    private let account: MemoryAccount
    private let left: Atomic<Int>
    private let charged: Atomic<Int>

    /// Returns nil if there is not enough memory for this many results.
    init?(results: Int, account: MemoryAccount) {
        let bytes = results * Self.resultMax
        guard account.reserve(bytes) else { return nil }
        self.account = account
        left = Atomic(Self.answerMax - bytes)
        charged = Atomic(bytes)
    }

    deinit { account.release(charged.load(ordering: .relaxed)) }

    /// Reserves `bytes` of the answer for a value. Returns nil on success, or the reason for refusing.
    func reserveBytes(_ bytes: Int) -> Refusal? {
        var seen = left.load(ordering: .relaxed)
        while true {
            guard bytes <= seen else { return .answerTooLarge }
            let (exchanged, original) = left.weakCompareExchange(
                expected: seen, desired: seen - bytes, ordering: .relaxed)
            if exchanged { break }
            seen = original
        }
        guard account.reserve(bytes) else {
            left.wrappingAdd(bytes, ordering: .relaxed)
            return .noMemory
        }
        charged.wrappingAdd(bytes, ordering: .relaxed)
        return nil
    }
}
