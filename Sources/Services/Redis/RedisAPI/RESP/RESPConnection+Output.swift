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

    /// Returns `reply`, charging it if it is large, or the error that replaces it.
    func charged(_ reply: Reply, of command: Command) -> Reply {
        let bytes = reply.copiedBytes
        guard bytes > Self.unchargedReplyMax, connection.isOpen else { return reply }
        let isKept = replyCharge.raise(to: replyCharge.bytes + bytes, mayWrite: command.mayWrite)
        return isKept ? reply : .error(.outOfMemory)
    }

    /// Whether a reply may be buffered until the client reads it. Many may be in flight, so their total is charged once
    /// it exceeds a mebibyte.
    func mayKeep(_ copied: Int, of place: Int) -> Bool {
        guard copied > Self.shortAnswerMax else { return true }
        let unread = copiesUnread + copied
        return unread <= Self.unchargedReplyMax
            || replyCharge.raise(to: unread, mayWrite: executor.table.rows[place].mayWrite)
    }

    /// The bytes copied for unread replies. Values that are sent by reference are already charged to the cache.
    var copiesUnread: Int { connection.copiedBacklog + order.heldBytes }

    /// Charges all unread bytes, with no free allowance. If there is no room, the cache frees some for the next check.
    /// Subscribers' output is charged elsewhere.
    func leftUnread() {
        if pushes == nil { _ = replyCharge.raise(to: copiesUnread, mayWrite: false) }
    }
}

extension RESPWriter {
    /// The value of an entry.
    func write(_ entry: borrowing CacheEntry) {
        guard !entry.isStructure else { return error(CommandError.wrongType.text) }
        if let blob = entry.blob { bulk(blob) } else { bulk(entry.value) }
    }
}
