import CacheEngine
import Reactor
import Structures

/// A set: a `NameTable` without values, or up to `integersMax` integers in ascending order, as in Redis.
///
/// The stored format of an integer is a first byte and then its n low bytes, as few as tell it from 0 or -1. The first
/// byte is 0x80 + n, or 0x7F - n for a negative number, so the order of the bytes is that of the numbers.
struct SetValue: StructureValue {
    static var kind: ValueKind { .set }
    private static let integersMax = 512

    private var table: NameTable

    init(_ elements: consuming Elements) { table = NameTable(elements, hasValues: false) }

    var elements: Elements {
        get { table.elements }
        _modify { yield &table.elements }
    }

    var count: Int { table.count }
    var isHashed: Bool { table.isHashed }
    var hasOnlyIntegers: Bool { table.header.layout == .integers }

    func contains(_ member: Span<UInt8>) -> Bool { position(of: member) != nil }

    /// False if it was a member already.
    @discardableResult
    mutating func insert(_ member: Span<UInt8>) -> Bool {
        if count == 0 { table.begin(DecimalText.parse(member) == nil ? .small : .integers) }
        if hasOnlyIntegers {
            if let number = DecimalText.parse(member) {
                let head = Self.spelling(of: number)
                let (position, isFound) = find(head)
                if isFound { return false }
                if count < Self.integersMax {
                    elements.insert(head.span, at: position)
                    return true
                }
            }
            convertToNames()
        }
        let slot = table.find(member)
        if !slot.isFound { table.put(member, Span(), at: slot) }
        return !slot.isFound
    }

    /// False if it was not a member.
    @discardableResult
    mutating func remove(_ member: Span<UInt8>) -> Bool {
        guard let position = position(of: member) else { return false }
        elements.removeMembers(position..<position + 1)
        return true
    }

    mutating func remove(ranks: Range<Int>) { elements.removeMembers(ranks.lowerBound + 1..<ranks.upperBound + 1) }

    /// Shows the members in `range`, or all, until `body` returns false.
    func forEachMember(in range: Range<Int>? = nil, _ body: (Span<UInt8>) -> Bool) {
        table.forEach(in: range ?? 0..<count) { name, _ in
            guard hasOnlyIntegers else { return body(name) }
            let text = DecimalText(Self.number(spelled: name))
            return body(text.span)
        }
    }

    func append(_ range: Range<Int>, to list: inout StringList) {
        forEachMember(in: range) { member in
            list.append(member)
            return !list.isOverfull
        }
    }

    func continueScan(_ scan: inout MemberScan) {
        guard hasOnlyIntegers else { return table.continueScan(&scan) }
        forEachMember { member in
            if scan.matches(member) { scan.found.append(member) }
            return true
        }
    }

    private func position(of member: Span<UInt8>) -> Int? {
        guard hasOnlyIntegers else {
            let slot = table.find(member)
            return slot.isFound ? slot.position : nil
        }
        guard let number = DecimalText.parse(member) else { return nil }
        let (position, isFound) = find(Self.spelling(of: number))
        return isFound ? position : nil
    }

    private func find(_ integer: ElementHead) -> (position: Int, isFound: Bool) {
        let position = elements.position(notBelow: integer)
        guard position < elements.count else { return (position, false) }
        return (position, elements.withElement(at: position) { $0.isEqual(to: integer.span) })
    }

    private mutating func convertToNames() {
        let old = self
        table.begin(old.count < StructureHeader.smallCountMax ? .small : .hashed)
        old.forEachMember { member in
            table.put(member, Span(), at: table.find(member))
            return true
        }
    }

    private static func spelling(of number: Int64) -> ElementHead {
        let length = 8 - (number < 0 ? ~number : number).leadingZeroBitCount / 8
        var head = ElementHead()
        head.append(UInt64(number < 0 ? 0x7F - length : 0x80 + length), byteCount: 1)
        head.append(UInt64(bitPattern: number), byteCount: length)
        return head
    }

    private static func number(spelled element: Span<UInt8>) -> Int64 {
        var number: Int64 = element.bigEndian(UInt8.self, at: 0) < 0x80 ? -1 : 0
        for index in element.indices.dropFirst() { number = number << 8 | Int64(element[index]) }
        return number
    }
}
