import CacheEngine
import Reactor
import Structures

/// A hash: a `NameTable` with values. Reads hide the fields that have expired, and writes remove those that they name.
struct HashValue: StructureValue {
    static var kind: ValueKind { .hash }

    var table: NameTable
    /// Milliseconds since 1970. A field is expired from its deadline on.
    var now: UInt64 = 0

    init(_ elements: consuming Elements) { table = NameTable(elements, hasValues: true) }

    var elements: Elements {
        get { table.elements }
        _modify { yield &table.elements }
    }

    /// Without the expired fields.
    var count: Int { mayHaveExpired ? table.count - table.expiredCount(at: now) : table.count }

    @inline(__always)
    private var mayHaveExpired: Bool { table.deadlineCount > 0 && table.header.times.first <= now }

    @inline(__always)
    func isExpired(_ field: Span<UInt8>) -> Bool {
        guard mayHaveExpired else { return false }
        let deadline = table.deadline(of: field)
        return deadline != 0 && deadline <= now
    }

    /// Shows the value of a field, if it is there.
    @inline(__always)
    func has(_ field: Span<UInt8>, value show: (Span<UInt8>) -> Void = { _ in }) -> Bool {
        !isExpired(field) && table.find(field, value: show).isFound
    }

    func value(of field: Span<UInt8>) -> [UInt8]? {
        var value: [UInt8]?
        _ = has(field) { value = [UInt8](span: $0) }
        return value
    }

    /// `range` counts the expired fields too.
    func append(_ range: Range<Int>, fields: Bool, values: Bool, to list: inout StringList) {
        table.forEach(in: range) { field, value in
            guard !isExpired(field) else { return true }
            if fields { list.append(field) }
            if values { list.append(value) }
            return !list.isOverfull
        }
    }

    // MARK: Changing

    /// Finds a field that is about to be changed. If it has expired, it is removed first.
    mutating func slot(of field: Span<UInt8>, value show: (Span<UInt8>) -> Void = { _ in }) -> NameTable.Slot {
        if isExpired(field) { _ = table.remove(field) }
        return table.find(field, value: show)
    }

    /// Returns whether the field is new.
    @discardableResult
    mutating func set(_ field: Span<UInt8>, _ value: Span<UInt8>, keepsDeadline: Bool = false) -> Bool {
        guard table.deadlineCount > 0 else { return table.put(field, value) }
        let wasExpired = isExpired(field)
        if wasExpired || !keepsDeadline { table.setDeadline(0, of: field) }
        return table.put(field, value) || wasExpired
    }

    /// False if the field was absent or had expired.
    mutating func remove(_ field: Span<UInt8>) -> Bool {
        let wasExpired = isExpired(field)
        return table.remove(field) && !wasExpired
    }

    /// Ends a change: a hash without a live field is no key.
    @inline(__always)
    mutating func finishChange() {
        guard table.deadlineCount > 0 || table.header.times.first != 0 else { return }
        if table.count == table.expiredCount(at: now) {
            elements.remove(0..<elements.count)
        } else {
            table.settleHeader()
        }
    }
}

extension Keyspace {
    @inline(__always)
    func readHash(_ key: Span<UInt8>) throws(CommandError) -> HashValue {
        var hash = try read(HashValue.self, key)
        if hash.table.deadlineCount > 0 { hash.now = now }
        return hash
    }

    @inline(__always)
    func changeHash<Outcome>(
        _ key: Span<UInt8>, growth: Int = 0, _ body: (inout HashValue) throws(CommandError) -> Outcome
    ) throws(CommandError) -> Outcome {
        let now = now
        return try change(key, growth: growth) { (hash: inout HashValue) throws(CommandError) in
            hash.now = now
            defer { hash.finishChange() }
            return try body(&hash)
        }
    }
}
