package import CacheEngine
import Reactor

/// How handlers get at strings: a value of another kind is refused, and what the cache cannot do is put into the words
/// of Redis.
extension Keyspace {
    /// Shows the string under `key`. False: there is none.
    @discardableResult
    package func readString(
        _ key: Span<UInt8>, isCounted: Bool = true, _ body: (Span<UInt8>) -> Void
    ) throws(CommandError) -> Bool {
        guard let facts = read(key, isCounted: isCounted, body) else { return false }
        guard facts.kind == .bytes else { throw .wrongType }
        return true
    }

    /// The string under `key`, to be kept.
    package func string(_ key: Span<UInt8>, isCounted: Bool = true) throws(CommandError) -> StoredEntry.Value? {
        guard let found = value(of: key, isCounted: isCounted) else { return nil }
        guard found.kind == .bytes else { throw .wrongType }
        return found.value
    }

    /// The length of the string under `key`; nil: there is none.
    package func stringLength(_ key: Span<UInt8>, isCounted: Bool = false) throws(CommandError) -> Int? {
        guard let facts = facts(of: key, isCounted: isCounted) else { return nil }
        guard facts.kind == .bytes else { throw .wrongType }
        return facts.length
    }

    /// Stores a plain value that never expires.
    package func putPlain(_ key: Span<UInt8>, _ value: CacheValue) throws(CommandError) {
        do throws(CacheError) {
            try put(key, value)
        } catch {
            throw CommandError(error)
        }
    }

    /// Writes `bytes` into the string under `key`, whose length then fits.
    @discardableResult
    package func write(_ bytes: Span<UInt8>, into key: Span<UInt8>, at offset: Int) throws(CommandError) -> Int {
        do throws(CacheError) {
            return try overwrite(key, from: offset, with: bytes)
        } catch {
            throw CommandError(error)
        }
    }

    /// Gives the entry under `key` new deadlines.
    package func renew(_ key: Span<UInt8>, _ deadlines: Deadlines) throws(CommandError) {
        do throws(CacheError) {
            _ = try setDeadlines(key, deadlines)
        } catch {
            throw CommandError(error)
        }
    }
}

extension Reply {
    /// A large string is not copied.
    package init(_ value: StoredEntry.Value) {
        switch value {
        case .bytes(let bytes): self = .bytes(bytes)
        case .blob(let blob): self = .blob(blob)
        case .tree: self = .error(.wrongType)
        }
    }

    /// A part of a string. A part of a large one is not copied: some hundred commands for it would need memory for all.
    package init(_ value: StoredEntry.Value, _ range: ClosedRange<Int>) {
        switch value {
        case .bytes(let bytes) where range.count == bytes.count: self = .bytes(bytes)
        case .bytes(let bytes): self = .bytes(bytes.span.extracting(range))
        case .blob(let blob) where range.count == blob.count: self = .blob(blob)
        case .blob(let blob): self = .slice(blob, Range(range))
        case .tree: self = .error(.wrongType)
        }
    }

    /// Smaller parts of a string are copied, which costs less than another piece of a write.
    package static let sharedMin = 16 << 10
}

/// A range of offsets as clients give it: both ends belong to it, and below zero they are counted from the end.
package enum OffsetRange {
    /// The offsets among `count`; nil: none.
    package static func range(from start: Int64, through end: Int64, in count: Int) -> ClosedRange<Int>? {
        let first = clamped(start, count)
        let last = min(clamped(end, count), count - 1)
        return first <= last ? first...last : nil
    }

    /// Ends that are both before the first offset and stand in the wrong order name no offset. Without this, they would
    /// name the first.
    package static func isCrossed(_ start: Int64, _ end: Int64) -> Bool { start < 0 && end < 0 && start > end }

    private static func clamped(_ offset: Int64, _ count: Int) -> Int {
        offset < 0 ? max(0, count + Int(offset)) : Int(offset)
    }
}
