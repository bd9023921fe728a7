import Reactor
import Structures
import TestSupport
import Testing

@testable import RedisCommands

/// The cases that random commands beside Redis do not reach.
struct StructureValueTests {
    private static let names = (0..<200).map { Array("m\($0)".utf8) }

    /// Two names with the same hash under the salt of `elements`.
    private func collision(in elements: Elements) -> (first: [UInt8], second: [UInt8]) {
        let header = StructureHeader(of: elements)
        var seen: [UInt64: [UInt8]] = [:]
        while true {
            let name = Array("c\(seen.count)".utf8)
            if let other = seen.updateValue(name, forKey: header.hash(of: name.span)) { return (other, name) }
        }
    }

    private func hash(count: Int) -> HashValue {
        var hash = HashValue(Elements())
        for name in Self.names.prefix(count) { hash.table.put(name.span, name.span, at: hash.table.find(name.span)) }
        return hash
    }

    private func sortedSet(count: Int) -> SortedSetValue {
        var set = SortedSetValue(Elements())
        for name in Self.names.prefix(count) { set.set(name.span, to: Double(name.count), replacing: nil) }
        return set
    }

    @Test func fieldsWithTheSameHashStayApart() {
        var hash = hash(count: 200)
        let (first, second) = collision(in: hash.elements)
        hash.table.put(first.span, first.span, at: hash.table.find(first.span))
        #expect(hash.value(of: second.span) == nil)
        hash.table.put(second.span, second.span, at: hash.table.find(second.span))
        #expect([hash.value(of: first.span), hash.value(of: second.span)] == [first, second])
        let isRemoved = hash.table.remove(first.span)
        #expect(isRemoved && hash.count == 201)
        #expect([hash.value(of: first.span), hash.value(of: second.span)] == [nil, second])
    }

    @Test(arguments: [-5.0, -7.0]) func membersWithTheSameHashKeepTheirScores(other: Double) throws {
        var set = sortedSet(count: 200)
        let (first, second) = collision(in: set.elements)
        func scores() -> [Double?] { [set.find(first.span)?.score, set.find(second.span)?.score] }
        set.set(first.span, to: -5, replacing: nil)
        #expect(scores() == [-5, nil])
        set.set(second.span, to: other, replacing: nil)
        #expect(scores() == [-5, other])
        set.set(first.span, to: -9, replacing: set.find(first.span))
        #expect(scores() == [-9, other])
        set.remove(ranks: 0..<1)
        #expect(scores() == [nil, other])
        let entry = set.find(second.span)
        set.remove(try #require(entry))
        #expect(scores() == [nil, nil] && set.elements.count == 401)
    }

    /// Structures come from files and from other nodes.
    @Test(arguments: 0..<40 as Range<UInt64>) func malformedElementsDoNotTrap(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var elements = seed % 2 == 0 ? hash(count: Int(seed) * 5).elements : sortedSet(count: Int(seed) * 5).elements
        for _ in 0..<12 {
            let junk = (0..<Int.random(in: 0..<14, using: &random)).map { _ in
                [0, 1, 2, 255, UInt8.random(in: 0...255, using: &random)].randomElement(using: &random)!
            }
            elements.insert(junk.span, at: Int.random(in: 0...elements.count, using: &random))
        }
        let header = [0, UInt8(seed % 3)]
        if seed % 5 < 3 { elements.replace(at: 0, with: header.span) }
        var (hash, set, sorted) = (HashValue(elements), SetValue(elements), SortedSetValue(elements))
        var list = StringList(.array)
        hash.append(0..<hash.count, fields: true, values: true, to: &list)
        set.append(0..<set.count, to: &list)
        sorted.append(0..<sorted.count, withScores: true, to: &list)
        #expect(list.count == 2 * hash.count + set.count + 2 * sorted.count)
        for name in Self.names.shuffled(using: &random).prefix(60) {
            let number = Array(name.dropFirst())
            if Bool.random(using: &random) {
                hash.table.put(name.span, number.span, at: hash.table.find(name.span))
                set.insert(number.span)
                sorted.set(name.span, to: Double(number[0]), replacing: sorted.find(name.span))
            } else {
                _ = hash.table.remove(name.span)
                set.remove(number.span)
                if let entry = sorted.find(name.span) { sorted.remove(entry) }
                sorted.remove(ranks: 0..<min(2, sorted.rank(ofBits: Score.bits(50))))
            }
        }
    }
}
