import CacheEngine
import Reactor
import Structures

/// A Redis type on top of `Elements`. It knows how the type spells and orders its elements.
protocol StructureValue {
    static var kind: ValueKind { get }
    var elements: Elements { get set }
    init(_ elements: consuming Elements)
}

extension StructureValue {
    /// Not generic over the keyspace, whose type is unknown to handlers: the closure could not be specialised.
    fileprivate static func change<Outcome>(
        _ key: Span<UInt8>, in keys: any Keyspace, growth: Int, _ body: (inout Self) throws(CommandError) -> Outcome
    ) throws(CommandError) -> Outcome {
        var outcome: Outcome?
        var failure: CommandError?
        do throws(CacheError) {
            try keys.edit(key, kind, growth: growth) { elements in
                // The elements are moved out and back. A second reference would make each splice copy a path.
                var taken = Elements()
                swap(&taken, &elements)
                var value = Self(consume taken)
                do throws(CommandError) { outcome = .some(try body(&value)) } catch { failure = error }
                swap(&value.elements, &elements)
            }
        } catch {
            throw CommandError(error)
        }
        if let failure { throw failure }
        guard let outcome else { preconditionFailure("an edit neither ran nor threw") }
        return outcome
    }
}

/// How handlers get at structures. An absent key reads as an empty value, and errors become Redis' errors.
extension Keyspace {
    @inline(__always)
    func read<Value: StructureValue>(
        _ type: Value.Type, _ key: Span<UInt8>, isCounted: Bool = true
    ) throws(CommandError) -> Value {
        do throws(CacheError) {
            return Value(try structure(key, Value.kind, isCounted: isCounted) ?? Elements())
        } catch {
            throw CommandError(error)
        }
    }

    /// See `Keyspace.edit`. Nothing is rolled back, so `body` throws only before it changes anything.
    @inline(__always)
    func change<Value: StructureValue, Outcome>(
        _ key: Span<UInt8>, growth: Int = 0, _ body: (inout Value) throws(CommandError) -> Outcome
    ) throws(CommandError) -> Outcome {
        try Value.change(key, in: self, growth: growth, body)
    }

    /// Overwrites a key of any type, and its deadline. An empty value removes the key.
    func replace<Value: StructureValue>(_ key: Span<UInt8>, with value: Value) throws(CommandError) {
        guard !value.elements.isEmpty else {
            _ = remove(key)
            return
        }
        do throws(CacheError) {
            try store(key, StoredEntry(value.elements, Value.kind))
        } catch {
            throw CommandError(error)
        }
    }

    /// Reads the keys at `indexes`. A key that is named many times is read once, since each read may copy a kilobyte.
    func readEach<Value>(
        _ indexes: Range<Int>, of arguments: Arguments, _ read: (Span<UInt8>) throws(CommandError) -> Value
    ) throws(CommandError) -> [Value] {
        let sharesReads = indexes.count > 64
        var known: [[UInt8]: Value] = [:]
        var values: [Value] = []
        for index in indexes {
            let key = sharesReads ? arguments.bytes(index) : []
            let value = if let found = known[key] { found } else { try read(arguments[index]) }
            if sharesReads { known[key] = value }
            values.append(value)
        }
        return values
    }
}

extension Span<UInt8> {
    /// The order of Redis' members: by bytes, and a prefix first.
    func precedes(_ other: Span<UInt8>) -> Bool {
        for index in 0..<Swift.min(count, other.count) where self[index] != other[index] {
            return self[index] < other[index]
        }
        return count < other.count
    }
}
