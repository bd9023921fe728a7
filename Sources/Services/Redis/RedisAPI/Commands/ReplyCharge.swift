import Reactor
import RedisCommands

/// Charges a transaction's replies to the budget as they are built. Hundreds of replies, each within its limit, could
/// together exhaust memory. The charge is released with the last reference, unless the writer of the replies has taken
/// it over.
final class ReplyCharge: @unchecked Sendable {
    // Used by one loop at a time, with the replies that it is about.

    private let budget: any MemoryBudget
    private var copied = 0
    private var charged = 0
    /// A command was refused for lack of memory. The rest must not run: they may remove what it was to move.
    private(set) var isOutOfMemory = false

    /// Bytes are charged in steps of this size. The first is free, so most transactions never touch the shared budget.
    private static let step = 64 << 10

    init(_ budget: any MemoryBudget) { self.budget = budget }

    deinit { release() }

    /// Charges and returns `reply`, or returns an error if there is no room. Its command has run either way.
    func keep(_ reply: Reply) -> Reply {
        if case .error(let error) = reply, error.kind == .outOfMemory { isOutOfMemory = true }
        let bytes = reply.copiedBytes
        guard bytes > 0 else { return reply }
        guard copied + bytes <= Reply.copiedMax else { return .error(.replyTooLarge) }
        let needed = (copied + bytes) / Self.step * Self.step
        if needed > charged {
            guard budget.reserve(needed - charged) else { return .error(.outOfMemory) }
            charged = needed
        }
        copied += bytes
        return reply
    }

    /// Returns the charged bytes, which the caller must now release.
    func handOver() -> Int {
        defer { charged = 0 }
        return charged
    }

    func release() { budget.release(handOver()) }
}
