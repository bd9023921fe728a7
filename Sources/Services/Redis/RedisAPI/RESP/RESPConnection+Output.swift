import CacheEngine
import Reactor
import RedisCommands

/// Memory accounting for replies that the client has not read yet.
///
/// They are charged to the budget of the cache once the kernel takes no more of them: a client that does not read may
/// have a mebibyte of them, and there may be thousands of such clients. More than a mebibyte, which one command can ask
/// for, is charged before it is written.
extension RESPConnection {
    private static let unchargedReplyMax = 1 << 20
    /// Shorter answers of the coordinator are not looked at: there are `pipelineMax` of them at most.
    private static let shortAnswerMax = 16 << 10

    /// `reply`, for which memory is charged then; an error if there is none.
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

    /// Whether an answer may be kept until it is its turn and the client reads it. Many may be under way at a time, so
    /// it is not the single one that is charged but what there is of them beyond a mebibyte. What a change has
    /// answered is kept in any case: it is done, and may be nowhere else any more.
    func mayKeep(_ copied: Int, of place: Int) -> Bool {
        guard copied > Self.shortAnswerMax else { return true }
        let unread = copiesUnread + copied
        guard unread > Self.unchargedReplyMax, unread > replyCharge else { return true }
        guard server.budget.reserve(unread - replyCharge) else { return !executor.table.plans[place].has(.readonly) }
        replyCharge = unread
        return true
    }

    /// Bytes that were copied for replies which the client has not read. What is sent by reference is the cache's.
    var copiesUnread: Int { connection.copiedBacklog + order.heldBytes }

    /// Charges all that is unread, from the first byte. If there is no room the cache makes some, and the next look
    /// finds it. What subscribers are sent is charged elsewhere.
    func leftUnread() {
        let unread = copiesUnread
        guard pushes == nil, unread > replyCharge, server.budget.reserve(unread - replyCharge) else { return }
        replyCharge = unread
    }

    /// Gives back what was written meanwhile. To be called when output was drained and when deadlines are looked at.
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
