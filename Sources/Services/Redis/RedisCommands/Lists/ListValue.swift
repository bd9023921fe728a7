import CacheEngine
import Reactor
import Structures

/// A list. The stored format is one element for each item, as it was pushed, and no header.
struct ListValue: StructureValue {
    static var kind: ValueKind { .list }

    var elements: Elements

    init(_ elements: consuming Elements) { self.elements = elements }

    var count: Int { elements.count }

    /// Nil if there is no such item. A negative index counts from the end.
    func position(of index: Int64) -> Int? {
        let position = index < 0 ? Int(index) + count : Int(index)
        return position >= 0 && position < count ? position : nil
    }

    func items(in range: Range<Int>, reversed: Bool = false) throws(CommandError) -> Reply {
        var items = StringList(.array)
        elements.forEach(in: range, reversed: reversed) { item in
            items.append(item)
            return !items.isOverfull
        }
        return try items.reply()
    }

    mutating func push(_ item: Span<UInt8>, atEnd: Bool) { elements.insert(item, at: atEnd ? count : 0) }

    func peek(atEnd: Bool) -> [UInt8]? { count > 0 ? elements[atEnd ? count - 1 : 0] : nil }

    mutating func pop(fromEnd: Bool) -> [UInt8]? {
        let item = peek(atEnd: fromEnd)
        elements.remove(Range(1, fromEnd: fromEnd, among: count))
        return item
    }

    /// Nil if the list is empty. Nothing is removed if the reply would be too large.
    mutating func pop(_ wanted: Int, fromEnd: Bool) throws(CommandError) -> Reply? {
        guard count > 0 else { return nil }
        let range = Range(wanted, fromEnd: fromEnd, among: count)
        let reply = try items(in: range, reversed: fromEnd)
        elements.remove(range)
        return reply
    }

    /// Shows the positions of `item` among the first or last `length` items until `body` returns false.
    func search(_ item: Span<UInt8>, fromEnd: Bool, length: Int = .max, _ body: (Int) -> Bool) {
        var position = fromEnd ? count - 1 : 0
        elements.forEach(in: Range(length, fromEnd: fromEnd, among: count), reversed: fromEnd) { element in
            defer { position += fromEnd ? -1 : 1 }
            return !element.isEqual(to: item) || body(position)
        }
    }
}
