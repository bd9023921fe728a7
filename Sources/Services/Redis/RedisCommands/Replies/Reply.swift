package import CacheEngine
package import Reactor

/// A command's reply, independent of the wire format. `RESPWriter` and the Upstash front render it.
package enum Reply: Sendable {
    case ok
    /// A status: one word or line that is no data.
    case status(StaticString)
    /// The same, made as it is needed. No line break.
    case line(String)
    case integer(Int64)
    case bytes([UInt8])
    case text(String)
    /// A large value, sent without copying.
    case blob(Blob)
    /// A large part of one, sent in the same way.
    case slice(Blob, Range<Int>)
    case double(Double)
    case null
    /// The absence of an array, which RESP2 tells from that of a string.
    case nullArray
    case array([Reply])
    /// Keys and values in turn.
    case map([Reply])
    case set([Reply])
    /// The halves of pairs in turn, such as members and scores: one flat array in RESP2, an array of pairs in RESP3.
    case pairs([Reply])
    /// Keys and their results in turn, as XREAD gives them: an array of pairs in RESP2, a map in RESP3.
    case keyed([Reply])
    /// An aggregate of strings and scores that share one buffer.
    case strings(StringList)
    /// Text for people.
    case verbatim(String)
    case error(CommandError)
    /// A reply with one form for RESP2, scripts and REST, and another for RESP3.
    indirect case versioned(two: Reply, three: Reply)

    /// Strings that are copied for a reply may have so many bytes together: with short values and one key named often,
    /// a small command would else ask for any amount of memory.
    package static let copiedMax = 256 << 20
    /// The items of an aggregate, which then take as much memory.
    package static let itemsMax = copiedMax / MemoryLayout<Reply>.stride

    /// Bytes of the strings that were copied for it, or of the places of a list if those take more.
    package var copiedBytes: Int {
        switch self {
        case .ok, .status, .integer, .blob, .slice, .double, .null, .nullArray, .error: return 0
        case .bytes(let bytes): return bytes.count
        case .line(let text), .text(let text), .verbatim(let text): return text.utf8.count
        case .strings(let list): return list.byteCount
        case .versioned(let two, let three): return max(two.copiedBytes, three.copiedBytes)
        case .array(let items), .map(let items), .set(let items), .pairs(let items), .keyed(let items):
            return max(items.count * MemoryLayout<Reply>.stride, items.reduce(0) { $0 + $1.copiedBytes })
        }
    }

    package static func integer(_ number: Int) -> Reply { .integer(Int64(number)) }
    package static func bytes(_ span: Span<UInt8>) -> Reply { .bytes([UInt8](span: span)) }
    package static func flag(_ value: Bool) -> Reply { .integer(value ? 1 : 0) }

    /// An array of pairs, from their halves in turn.
    package static func nesting(_ items: [Reply]) -> Reply {
        .array(stride(from: 1, to: items.count, by: 2).map { .array([items[$0 - 1], items[$0]]) })
    }
}

extension RESPWriter {
    package func write(_ reply: Reply) {
        switch reply {
        case .ok: ok()
        case .status(let text): simple(text)
        case .line(let text): simple(text)
        case .integer(let number): integer(number)
        case .bytes(let bytes): bulk(bytes.span)
        case .text(let text): bulk(text.utf8.span)
        case .blob(let blob): bulk(blob)
        case .slice(let blob, let range): bulk(blob, range)
        case .double(let number): double(number)
        case .null: null()
        case .nullArray: nullArray()
        case .array(let items):
            array(items.count)
            for item in items { write(item) }
        case .map(let items):
            map(items.count / 2)
            for item in items { write(item) }
        case .set(let items):
            set(items.count)
            for item in items { write(item) }
        case .pairs(let items): write(version == .two ? .array(items) : .nesting(items))
        case .keyed(let items): write(version == .two ? .nesting(items) : .map(items))
        case .strings(let list): write(list)
        case .versioned(let two, let three): write(version == .two ? two : three)
        case .verbatim(let text): verbatim(text)
        case .error(let error): self.error(error.text)
        }
    }
}

extension Keyspace {
    /// `Reply.copiedMax` for commands that can repeat stored data. A node with a small cache has little other memory.
    package var repeatedBytesMax: Int { min(Reply.copiedMax, budget) }
}
