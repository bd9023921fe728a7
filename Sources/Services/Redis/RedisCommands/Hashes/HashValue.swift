import CacheEngine
import Reactor
import Structures

/// A hash: a `NameTable` with values.
struct HashValue: StructureValue {
    static var kind: ValueKind { .hash }

    var table: NameTable

    init(_ elements: consuming Elements) { table = NameTable(elements, hasValues: true) }

    var elements: Elements {
        get { table.elements }
        _modify { yield &table.elements }
    }

    var count: Int { table.count }

    func value(of field: Span<UInt8>) -> [UInt8]? {
        var value: [UInt8]?
        _ = table.find(field) { value = [UInt8](span: $0) }
        return value
    }

    func append(_ range: Range<Int>, fields: Bool, values: Bool, to list: inout StringList) {
        table.forEach(in: range) { field, value in
            if fields { list.append(field) }
            if values { list.append(value) }
            return !list.isOverfull
        }
    }
}
