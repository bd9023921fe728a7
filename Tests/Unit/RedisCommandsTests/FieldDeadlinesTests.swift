import CacheEngine
import Structures
import TestSupport
import Testing

@testable import RedisCommands

struct FieldDeadlinesTests {
    private static let names = (0..<300).map { Array(String(repeating: "f", count: $0 % 7).utf8) + Array("\($0)".utf8) }

    @Test(.optimisedOnly, arguments: [3, 40, 300], UInt64(1)...3) func randomChangesAgreeWithADictionary(
        fields: Int, seed: UInt64
    ) {
        var random = SeededRandom(seed: seed)
        var (elements, model, now) = (Elements(), [[UInt8]: UInt64](), UInt64(1_700_000_000_000))
        for _ in 0..<3_000 {
            let name = Self.names.prefix(fields).randomElement(using: &random)!
            now += .random(in: 0...2, using: &random)
            model = model.filter { $1 == 0 || $1 > now }
            var hash = HashValue(elements)
            hash.now = now
            switch Int.random(in: 0..<20, using: &random) {
            case 0..<8:
                let (keeps, wasAbsent) = (Bool.random(using: &random), model[name] == nil)
                let isNew = hash.set(name.span, name.span, keepsDeadline: keeps)
                #expect(isNew == wasAbsent)
                model[name] = keeps ? model[name] ?? 0 : 0
            case 8..<17:
                guard hash.slot(of: name.span).isFound else { break }
                model[name] =
                    Int.random(in: 0..<8, using: &random) == 0 ? 0 : now + .random(in: 1...400, using: &random)
                hash.table.setDeadline(model[name]!, of: name.span)
            case 17..<19:
                let isRemoved = hash.remove(name.span)
                #expect(isRemoved == (model.removeValue(forKey: name) != nil))
            default: hash.table.removeExpired(at: now, countMax: 5)
            }
            hash.finishChange()
            elements = hash.elements
            expect(elements, at: now, toHold: model, asking: name)
        }
    }

    private func expect(_ elements: Elements, at now: UInt64, toHold model: [[UInt8]: UInt64], asking name: [UInt8]) {
        var hash = HashValue(elements)
        hash.now = now
        var list = StringList(.array)
        hash.append(0..<hash.table.count, fields: true, values: false, to: &list)
        #expect([hash.count, list.count] == [model.count, model.count] && elements.isEmpty == model.isEmpty)
        #expect(hash.value(of: name.span) == model[name].map { _ in name })
        if let deadline = model[name] { #expect(hash.table.deadline(of: name.span) == deadline) }
        #expect(hash.table.header.times.end == (model.values.contains(0) ? 0 : model.values.max() ?? 0))
    }

    @Test func theHeaderIsShortAgainAfterTheLastDeadline() {
        var hash = HashValue(Elements())
        for name in Self.names.prefix(3) { hash.set(name.span, name.span) }
        let name = Self.names[0]
        for (deadline, expected) in [(UInt64(500), [26, 6]), (0, [10, 4])] {
            hash.table.setDeadline(deadline, of: name.span)
            hash.finishChange()
            #expect([hash.elements[0].count, hash.elements.count] == expected)
        }
    }

    /// Structures come from files and from other nodes.
    @Test(arguments: 0..<40 as Range<UInt64>) func junkBehindALongHeaderDoesNotTrap(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var hash = HashValue(Elements())
        for name in Self.names.prefix(1 + Int(seed) * 3) {
            hash.set(name.span, name.span)
            hash.table.setDeadline(.random(in: 1...100, using: &random), of: name.span)
        }
        hash.finishChange()
        var elements = hash.elements
        for _ in 0..<12 {
            let junk = (0..<Int.random(in: 0..<14, using: &random)).map { _ in
                [0, 1, 1, 2, 255, UInt8.random(in: 0...255, using: &random)].randomElement(using: &random)!
            }
            elements.insert(junk.span, at: Int.random(in: 1...elements.count, using: &random))
        }
        for name in Self.names.prefix(60) {
            hash = HashValue(elements)
            hash.now = .random(in: 0...60, using: &random)
            var list = StringList(.array)
            hash.append(0..<hash.table.count, fields: true, values: true, to: &list)
            #expect(hash.count >= 0 && list.count <= 2 * elements.count)
            switch Int.random(in: 0..<4, using: &random) {
            case 0: hash.set(name.span, name.span)
            case 1: _ = hash.remove(name.span)
            case 2: if hash.slot(of: name.span).isFound { hash.table.setDeadline(70, of: name.span) }
            default: hash.table.removeExpired(at: hash.now, countMax: 3)
            }
            hash.finishChange()
            elements = hash.elements
        }
    }
}
