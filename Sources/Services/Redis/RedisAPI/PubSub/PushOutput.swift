import CacheEngine
import Reactor

/// Tracks the pushed output that one connection has not read yet.
///
/// Commands can be paused while a client does not read, but messages have no backpressure. A client that leaves more
/// than `outputMax` unread is therefore disconnected. One message of any size may come on top, and replies do not
/// count. Used on one loop.
final class PushOutput {
    let id: SubscriberID
    private let connection: TCPConnection
    private unowned let hub: PubSubHub
    /// Bytes that were pushed but not yet written, including shared payloads.
    private(set) var unread = 0
    /// The part of `unread` that was copied, and is charged to the node's backlog.
    private var copied = 0
    private var isEnded = false

    /// The part of `unread` that others may share.
    var sharedUnread: Int { max(0, unread - copied) }

    /// Output above this size is written at once instead of at the end of the turn, which may bring many messages.
    private static let gatheredMax = 16 << 10

    /// Made by `PubSubHub.openOutput`.
    init(id: SubscriberID, connection: TCPConnection, hub: PubSubHub) {
        self.id = id
        self.connection = connection
        self.hub = hub
    }

    /// Sends the output of `write`, of which `sharedCount` bytes are blobs. Returns false if the output has ended, or
    /// if the client is now disconnected for leaving too much unread.
    @discardableResult
    func push(sharedCount: Int = 0, _ write: (OutputBuffer) -> Void) -> Bool {
        guard connection.isOpen, !isEnded else { return false }
        releaseWritten()
        guard unread <= hub.outputMax else {
            drop()
            return false
        }

        let output = connection.output
        let before = output.remaining
        write(output)
        let added = output.remaining - before
        unread += added
        charge(added - sharedCount)
        connection.resumeAtEndOfTurn()
        if added + before > Self.gatheredMax { writeNow() }
        return true
    }

    /// Releases the charge for bytes that have been written. Call it when output drains and when checking deadlines.
    func releaseWritten() {
        guard unread > 0 else { return }
        let backlog = connection.backlog
        unread = min(unread, backlog)
        if copied > backlog { charge(backlog - copied) }
    }

    func writeNow() {
        connection.writeNow()
        releaseWritten()
    }

    /// The connection was closed, or gets no messages any more.
    func end() {
        guard !isEnded else { return }
        isEnded = true
        unread = 0
        charge(-copied)
        hub.didEnd(self)
    }

    /// Disconnects a client that reads too slowly.
    func drop() {
        hub.countDropped()
        connection.close()
        end()
    }

    private func charge(_ bytes: Int) {
        copied += bytes
        hub.charge(bytes)
    }
}
