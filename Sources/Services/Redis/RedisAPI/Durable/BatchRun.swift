import Cluster
import Reactor
import RedisCommands
import Replication

/// A reply, and how long its command took at the primary, if that is known.
struct TimedReply: Sendable {
    let reply: Reply
    let microseconds: UInt32?

    init(_ reply: Reply, microseconds: UInt32? = nil) {
        self.reply = reply
        self.microseconds = microseconds
    }
}

/// Collects the replies to a part of a `DurableBatch` at its primary, and decides when they are enough. A pure core.
///
/// The outcome of a part that writes is kept in a receipt, which holds less than 1 MiB. Without it a failover would
/// lose popped items. The outcome is an array of at least one reply, and then a string with four bytes of duration for
/// each.
struct BatchRun {
    private let isChange: Bool
    private var replies: [Reply] = []
    private var durations = WireWriter()
    private var byteCount = 0
    private var bytesRead = 0
    /// The size of the changes so far. They are encoded after the last one, as a single record.
    var bytesToLog = 0

    private static let bytesMax = 256 << 10
    private static let bytesToLogMax = 4 << 20
    /// The most bytes that reads add to a receipt.
    private static let bytesReadMax = 16 << 10
    /// A read that is longer cannot share a message with the replies before it, and their durations.
    private static let sharedReplyMax = ForwardCodec.bodyMax - 2 * bytesMax

    init(isChange: Bool) { self.isChange = isChange }

    /// Returns whether there is room for another command. A read without room is discarded, and begins the next part.
    mutating func add(_ reply: Reply, isRead: Bool, nanoseconds: UInt64) -> Bool {
        let size = ReplyCodec.byteCount(of: reply)
        if isRead { bytesRead += size }
        if isRead, !replies.isEmpty, isChange ? bytesRead > Self.bytesReadMax : size > Self.sharedReplyMax {
            return false
        }

        durations.append(UInt32(clamping: nanoseconds / 1_000))
        byteCount += size
        // The array and the string of durations each have a head of five bytes.
        let fits = byteCount + durations.bytes.count + 10 <= ForwardCodec.bodyMax
        replies.append(fits ? reply : .error(.replyExceedsMessage))
        return byteCount < Self.bytesMax && bytesToLog < Self.bytesToLogMax
    }

    var outcome: Reply { .array(replies + [.bytes(durations.bytes)]) }

    /// Decodes an outcome. Nil if it is malformed.
    static func replies(in outcome: Reply) -> [TimedReply]? {
        guard case .array(let items) = outcome else { return nil }
        guard case .bytes(let durations)? = items.last, durations.count == 4 * (items.count - 1) else { return nil }
        var reader = WireReader(durations.span)
        var replies: [TimedReply] = []
        replies.reserveCapacity(items.count)
        for reply in items.dropLast() { replies.append(TimedReply(reply, microseconds: try? reader.number())) }
        return replies
    }
}

/// The time that all batches have taken in one turn of a loop. A primary that stays silent is taken for dead.
struct BatchTime {
    private var turn: UInt64 = 0
    private var spent: UInt64 = 0

    private static let nanosecondsMax: UInt64 = 100_000_000

    /// Returns whether any time is left. If not, each further batch of the turn runs one command.
    mutating func spend(_ nanoseconds: UInt64, in turn: UInt64) -> Bool {
        spent = (turn == self.turn ? spent : 0) + nanoseconds
        self.turn = turn
        return spent < Self.nanosecondsMax
    }
}
