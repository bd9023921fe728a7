import CacheEngine
import Reactor
import RedisCommands

/// Memory accounting for replies that the client has not read yet.
///
/// Replies are charged to the cache's budget once the kernel stops accepting them: thousands of clients may each leave
/// a mebibyte unread. A single reply above a mebibyte is charged before it is written.
extension RESPConnection {
    private static let unchargedReplyMax = 1 << 20
    /// Shorter replies from the coordinator are not checked, since there are at most `pipelineMax` of them.
    private static let shortAnswerMax = 16 << 10

    /// Returns `reply`, charging it if it is large, or an error if there is not enough memory.
    func charged(_ reply: Reply) -> Reply { charge(reply) ? reply : .error(.outOfMemory) }

    /// Keeps a transaction's replies charged until the client has read them.
    func takeOver(_ charge: ReplyCharge) {
        if connection.isOpen { replyCharge += charge.handOver() }
    }

    private func charge(_ reply: Reply) -> Bool {
        let bytes = reply.copiedBytes
        guard bytes > Self.unchargedReplyMax, connection.isOpen else { return true }
        guard server.budget.reserve(bytes) else { return false }
        replyCharge += bytes
        return true
    }

    /// Whether a reply may be buffered until the client reads it. Many may be in flight, so their total is charged once
    /// it exceeds a mebibyte. A write's reply is always kept: the write has happened, and the returned data may no
    /// longer exist anywhere else.
    func mayKeep(_ copied: Int, of place: Int) -> Bool {
        guard copied > Self.shortAnswerMax else { return true }
        let unread = copiesUnread + copied
        guard unread > Self.unchargedReplyMax, unread > replyCharge else { return true }
        guard server.budget.reserve(unread - replyCharge) else { return !executor.table.plans[place].has(.readonly) }
        replyCharge = unread
        return true
    }

    /// The bytes copied for unread replies. Values that are sent by reference are already charged to the cache.
    var copiesUnread: Int { connection.copiedBacklog + order.heldBytes }

    /// Charges all unread bytes, with no free allowance. If there is no room, the cache frees some for the next check.
    /// Subscribers' output is charged elsewhere.
    func leftUnread() {
        let unread = copiesUnread
        guard pushes == nil, unread > replyCharge, server.budget.reserve(unread - replyCharge) else { return }
        replyCharge = unread
    }

    /// Releases the charge for bytes that have been written. Call it when output drains and when checking deadlines.
    func settleReplies(unread: Int) {
        guard replyCharge > 0 else { return }
        let left = min(replyCharge, unread)
        server.budget.release(replyCharge - left)
        replyCharge = left
    }
}

extension RESPWriter {
    /// The value of an entry.
    func write(_ entry: borrowing CacheEntry) {
        guard !entry.isStructure else { return error(CommandError.wrongType.text) }
        if let blob = entry.blob { bulk(blob) } else { bulk(entry.value) }
    }
}
