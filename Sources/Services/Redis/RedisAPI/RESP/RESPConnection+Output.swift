import CacheEngine
import Host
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
        let isCharged = replyCharge.raise(to: replyCharge.bytes + bytes, mayWrite: command.mayWrite)
        return isCharged ? reply : .error(.outOfMemory)
    }

    /// Whether a reply may be buffered until the client reads it. Many may be in flight, so their total is charged once
    /// it exceeds a mebibyte.
    func mayKeep(_ copied: Int, of index: Int) -> Bool {
        guard copied > Self.shortAnswerMax else { return true }
        let unread = copiesUnread + copied
        return unread <= Self.unchargedReplyMax
            || replyCharge.raise(to: unread, mayWrite: executor.table.rows[index].mayWrite)
    }

    /// The bytes copied for unread replies. Values that are sent by reference are already charged to the cache, and
    /// `pipelineRoom` is charged elsewhere.
    var copiesUnread: Int { max(0, connection.copiedBacklog - pipelineRoom) + order.heldBytes }

    /// Charges all unread bytes, with no free allowance. If there is no room, the cache frees some for the next check.
    /// Subscribers' output is charged elsewhere.
    func handleUnreadOutput() {
        settlePipelineRoom()
        if pushes == nil { _ = replyCharge.raise(to: copiesUnread, mayWrite: false) }
    }
}

/// A client such as redis-py sends its whole pipeline before it reads, so waiting for it to read would be a deadlock.
/// It gets room for up to `limits.outputMax` of replies, from the memory that subscribers' output shares.
extension RESPConnection {
    private static let pipelineStep = 256 << 10

    func handleBlockedOutput() {
        guard pushes == nil, !isUnauthenticated, pipelineRoom > 0 || connection.hasUnreadInput else { return }
        let wanted = pipelineRoomWanted
        guard wanted <= server.node.live.outputMax, wanted > pipelineRoom,
            executor.redis.pubsub.backlog.reserve(forReplies: wanted - pipelineRoom)
        else { return }
        pipelineRoom = wanted
        settlePipelineRoom()
    }

    /// Gives back the room of replies that have been read.
    func settlePipelineRoom() {
        guard pipelineRoom > 0 else { return }
        lowerPipelineRoom(to: min(pipelineRoom, pipelineRoomWanted))
        // A buffer takes its memory until all of it is sent.
        connection.extraBacklog = max(0, pipelineRoom - max(0, connection.copiedBacklog - connection.backlog))
    }

    func lowerPipelineRoom(to bytes: Int) {
        executor.redis.pubsub.backlog.release(forReplies: pipelineRoom - bytes)
        pipelineRoom = bytes
    }

    private var pipelineRoomWanted: Int {
        let excess = max(connection.backlog, connection.copiedBacklog) - TCPConnection.congestedMin
        return excess > 0 ? (excess / Self.pipelineStep + 1) * Self.pipelineStep : 0
    }
}

extension RESPWriter {
    /// The value of an entry.
    func write(_ entry: borrowing CacheEntry) {
        guard !entry.isStructure else { return error(CommandError.wrongType.text) }
        if let blob = entry.blob { bulk(blob) } else { bulk(entry.value) }
    }
}
