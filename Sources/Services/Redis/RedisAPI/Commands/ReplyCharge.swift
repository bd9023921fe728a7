import CacheEngine
import Reactor
import RedisCommands

/// Charges replies to the budget until they are sent, and alone decides whether one is kept.
///
/// A read whose reply finds no room gets `OOM`, and can be repeated. The reply of work that may write is always kept,
/// because its data may be nowhere else by now. Its bytes are then `MemoryAccount.owed`, and while a node owes too
/// much, it begins no work that could add much to that. A transaction or REST pipeline counts as one piece of work.
///
/// A connection has one charge for its unread replies. A transaction has another while its replies are built, since
/// hundreds of them could together exhaust memory.
final class ReplyCharge: @unchecked Sendable {
    // Used by one loop at a time, with the replies that it is about.

    private let account: MemoryAccount
    private var reserved = 0
    private var owed = 0
    /// The size of the replies that have passed `chargeReply`.
    private var copied = 0

    /// `chargeReply` charges in steps of this size. The first is free, so most transactions never touch the shared
    /// budget.
    private static let step = 64 << 10

    init(_ account: MemoryAccount) { self.account = account }

    deinit { lower(to: 0) }

    var bytes: Int { reserved + owed }

    /// Charges `bytes`, and returns the budget to release them to. Returns nil if the reply has to be dropped.
    static func charge(_ bytes: Int, mayWrite: Bool, to account: MemoryAccount) -> (any MemoryBudget)? {
        guard mayWrite else { return account.reserve(bytes) ? account : nil }
        // Unlike `reserve`, this evicts nothing for a retry.
        if account.reserveRoom(bytes, most: account.limits.limit) { return account }
        _ = account.owed.reserve(bytes)
        return account.owed
    }

    /// Raises the charge to `total` bytes. Returns false if the reply that needs them has to be dropped.
    func raise(to total: Int, mayWrite: Bool) -> Bool {
        let more = total - bytes
        guard more > 0 else { return true }
        guard let budget = Self.charge(more, mayWrite: mayWrite, to: account) else { return false }
        if budget === account { reserved += more } else { owed += more }
        return true
    }

    /// Releases all but `total` bytes.
    func lower(to total: Int) {
        guard bytes > total else { return }
        let paid = min(owed, bytes - total)
        account.owed.release(paid)
        owed -= paid
        account.release(bytes - total)
        reserved = total - owed
    }

    /// Charges and returns the next reply of a transaction, or returns the error that replaces it.
    func chargeReply(_ reply: Reply, mayWrite: Bool) -> Reply {
        let total = copied + reply.copiedBytes
        guard total <= Reply.copiedMax else { return .error(.replyTooLarge) }
        guard raise(to: total / Self.step * Self.step, mayWrite: mayWrite) else { return .error(.outOfMemory) }
        copied = total
        return reply
    }

    func takeOver(_ other: ReplyCharge) {
        reserved += exchange(&other.reserved, with: 0)
        owed += exchange(&other.owed, with: 0)
    }
}
