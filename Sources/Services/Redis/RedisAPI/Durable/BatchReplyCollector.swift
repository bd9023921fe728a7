import Cluster
import Reactor
import RedisCommands
import Replication

/// Collects the replies to a part of a `DurableBatch` at its primary, and decides when they are enough. A pure core.
///
/// The outcome of a part that writes is kept in a cached reply, which holds less than 1 MiB. Without it a failover
/// would lose popped items. The outcome is an array of at least one reply, and then a string with four bytes of
/// duration for each.
struct BatchReplyCollector {
    private let isChange: Bool
    /// The head of the array, whose count is set last, and the replies so far.
    private var writer = WireWriter(capacity: 512)
    private var count = 0
    /// Where the latest reply begins in `writer`.
    private var startOfLast = 0
    /// Only those that are not zero.
    private var durations: [(index: Int, microseconds: UInt32)] = []
    private var byteCount = 0
    private var bytesRead = 0
    /// The size of the changes so far. They are encoded after the last one, as a single record.
    var bytesToLog = 0

    private static let bytesMax = 256 << 10
    private static let bytesToLogMax = 4 << 20
    /// The most bytes that reads add to a cached reply.
    private static let bytesReadMax = 16 << 10
    /// A read that is longer cannot share a message with the replies before it, and their durations.
    private static let sharedReplyMax = ForwardCodec.bodyMax - 2 * bytesMax

    init(isChange: Bool) {
        self.isChange = isChange
        ReplyCodec.write(arrayOf: 0, to: &writer)
    }

    /// Returns whether there is room for another command. A read without room is discarded, and begins the next part.
    mutating func add(_ reply: Reply, isRead: Bool, nanoseconds: UInt64) -> Bool {
        let size = ReplyCodec.byteCount(of: reply)
        if isRead { bytesRead += size }
        if isRead, count > 0, isChange ? bytesRead > Self.bytesReadMax : size > Self.sharedReplyMax {
            return false
        }

        if nanoseconds >= 1_000 { durations.append((count, UInt32(clamping: nanoseconds / 1_000))) }
        count += 1
        startOfLast = BatchReplies.startOfItems + byteCount
        byteCount += size
        // The array and the string of durations each have a head of five bytes.
        let fits = byteCount + 4 * count + 10 <= ForwardCodec.bodyMax
        ReplyCodec.write(fits ? reply : .error(.replyExceedsMessage), to: &writer)
        return byteCount < Self.bytesMax && bytesToLog < Self.bytesToLogMax
    }

    /// Returns the encoded outcome. Call it once.
    mutating func finish() -> [UInt8] {
        var times = [UInt8](repeating: 0, count: 4 * count)
        for (index, microseconds) in durations { Self.store(microseconds, at: 4 * index, in: &times) }
        ReplyCodec.write(bulk: times.span, to: &writer)
        var bytes = writer.bytes
        writer = WireWriter()
        Self.store(UInt32(count + 1), at: 1, in: &bytes)
        return bytes
    }

    /// For an outcome that no cached reply can hold: a copy with an error in place of the last reply. A part ends at
    /// `bytesMax`, so only that reply can be so long.
    func abridged(_ outcome: [UInt8]) -> [UInt8]? {
        guard isChange, outcome.count >= CachedReply.longOutcomeBytesMax else { return nil }
        let durations = outcome[BatchReplies.endOfItems(outcome.count, count: count)...]
        return Array(outcome[..<startOfLast]) + ReplyCodec.encode(.error(.outcomeForgotten)) + durations
    }

    private static func store(_ number: UInt32, at offset: Int, in bytes: inout [UInt8]) {
        for index in 0..<4 { bytes[offset + index] = UInt8(truncatingIfNeeded: number >> UInt32(8 * index)) }
    }
}

/// The replies to a part of a `DurableBatch`, as its front gets them.
enum BatchReplies: Sendable {
    /// The outcome of a `BatchReplyCollector`, whose head and durations have been checked.
    case encoded([UInt8], count: Int)
    /// The same untimed reply for each command.
    case same(Reply, count: Int)

    static let startOfItems = 5

    /// Nil if the outcome is not that of a `BatchReplyCollector`.
    init?(outcome bytes: [UInt8]) {
        var reader = WireReader(bytes.span)
        guard let items = ReplyCodec.countOfArray(&reader), items > 1 else { return nil }
        let end = Self.endOfItems(bytes.count, count: items - 1)
        guard end > Self.startOfItems, ReplyCodec.startOfBulk(in: bytes.span.extracting(end...)) != nil
        else { return nil }
        self = .encoded(bytes, count: items - 1)
    }

    /// The time that the command at `index` took at the primary, or zero if it was not timed.
    static func microseconds(at index: Int, of count: Int, in outcome: Span<UInt8>) -> UInt64 {
        ReplyCodec.number(at: outcome.count - 4 * (count - index), size: 4, of: outcome)
    }

    /// The durations take four bytes each, behind a head of five.
    static func endOfItems(_ byteCount: Int, count: Int) -> Int { byteCount - 4 * count - 5 }

    var count: Int {
        switch self {
        case .encoded(_, let count), .same(_, let count): count
        }
    }

    var decoded: [Reply] {
        switch self {
        case .same(let reply, let count): return Array(repeating: reply, count: count)
        case .encoded(let bytes, let count):
            guard case .array(let items)? = try? ReplyCodec.decode(bytes, packsItems: true) else {
                return Array(repeating: .error(.peerUnreadable), count: count)
            }
            return items.dropLast()
        }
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
