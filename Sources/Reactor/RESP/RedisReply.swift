/// A RESP2 reply, as a client reads it.
package enum RedisReply: Equatable, Sendable {
    case status(String)
    case error(String)
    case integer(Int64)
    case bytes([UInt8])
    case null
    case array([RedisReply])

    /// Nil unless `bytes` are exactly one whole reply.
    package init?(_ bytes: [UInt8]) {
        var decoder = RedisReplyDecoder()
        var replies = [RedisReply]()
        guard decoder.read(bytes.span, into: &replies), decoder.isBetweenReplies, replies.count == 1 else { return nil }
        self = replies[0]
    }
}

/// Reads RESP2 replies from a stream that may be cut anywhere. It allocates only for bytes that have arrived, whatever
/// lengths they announce.
struct RedisReplyDecoder {
    /// The unfinished line or bulk string.
    private var partial: [UInt8] = []
    /// The length of the bulk string being read; nil while a line is being read.
    private var bulkCount: Int?
    /// Unfinished arrays, the innermost last.
    private var arrays: [(count: Int, items: [RedisReply])] = []

    private static let depthMax = 64
    private static let lineMax = 64 << 10
    private static let bulkMax = 1 << 30
    private static let lineEnd: [UInt8] = [13, 10]

    var isBetweenReplies: Bool { partial.isEmpty && bulkCount == nil && arrays.isEmpty }

    /// Appends the replies that `bytes` complete. Returns false if the stream is not RESP2.
    mutating func read(_ bytes: Span<UInt8>, into replies: inout [RedisReply]) -> Bool {
        var index = 0
        while index < bytes.count {
            if let count = bulkCount {
                let end = min(bytes.count, index + count + 2 - partial.count)
                partial += Array(span: bytes.extracting(index..<end))
                index = end
                guard partial.count == count + 2 else { break }
                guard removeLineEnd() else { return false }
                complete(.bytes(partial), into: &replies)
                partial = []
                bulkCount = nil
            } else {
                partial.append(bytes[index])
                index += 1
                guard partial.count <= Self.lineMax else { return false }
                guard partial.last == 10 else { continue }
                guard removeLineEnd(), readLine(into: &replies) else { return false }
                partial.removeAll(keepingCapacity: true)
            }
        }
        return true
    }

    private mutating func removeLineEnd() -> Bool {
        guard partial.suffix(2).elementsEqual(Self.lineEnd) else { return false }
        partial.removeLast(2)
        return true
    }

    private mutating func readLine(into replies: inout [RedisReply]) -> Bool {
        let text = String(decoding: partial.dropFirst(), as: UTF8.self)
        switch (partial.first.map { Unicode.Scalar($0) }, Int(text)) {
        case ("+", _): complete(.status(text), into: &replies)
        case ("-", _): complete(.error(text), into: &replies)
        case (":", let number?): complete(.integer(Int64(number)), into: &replies)
        case ("$", -1), ("*", -1): complete(.null, into: &replies)
        case ("$", let count?) where (0...Self.bulkMax).contains(count): bulkCount = count
        case ("*", 0): complete(.array([]), into: &replies)
        case ("*", let count?) where count > 0 && arrays.count < Self.depthMax: arrays.append((count, []))
        default: return false
        }
        return true
    }

    private mutating func complete(_ value: RedisReply, into replies: inout [RedisReply]) {
        var value = value
        while let innermost = arrays.indices.last {
            arrays[innermost].items.append(value)
            guard arrays[innermost].items.count == arrays[innermost].count else { return }
            value = .array(arrays.removeLast().items)
        }
        replies.append(value)
    }
}
