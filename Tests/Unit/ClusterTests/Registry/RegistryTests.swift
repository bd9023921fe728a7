import Cluster
import Reactor
import TestSupport
import Testing

/// The map of what operators change, and how nodes agree on it.
struct RegistryTests {
    private static let n1 = NodeID("n1")!
    private static let n2 = NodeID("n2")!
    private static let day: UInt64 = 24 * 3_600_000

    @Test func aChangeTakesTheEarlierOnesPlaceAlthoughTheClockWentBack() throws {
        var registry = Registry()
        let first = try registry.change("a", to: [1], by: "ann", at: Self.n1, now: 5_000)
        let second = try registry.change("a", to: [2], by: "ann", at: Self.n1, now: 10)
        #expect(second.version > first.version)
        #expect(registry.view["a"]?.value == [2])
    }

    @Test func bothSidesOfASplitAgreeWhenItHeals() throws {
        var (left, right) = (Registry(), Registry())
        let common = try left.change("common", to: [0], by: "ann", at: Self.n1, now: 1)
        _ = right.merge([common], now: 1)
        _ = try left.change("common", to: nil, by: "ann", at: Self.n1, now: 20)
        _ = try right.change("common", to: [7], by: "bob", at: Self.n2, now: 10)
        _ = try left.change("both", to: [1], by: "ann", at: Self.n1, now: 30)
        _ = try right.change("both", to: [2], by: "bob", at: Self.n2, now: 30)
        _ = try right.change("right", to: [3], by: "bob", at: Self.n2, now: 5)
        let (ofLeft, ofRight) = (left.all, right.all)
        #expect(left.merge(ofRight, now: 40).map(\.key) == ["both", "right"])
        #expect(right.merge(ofLeft, now: 40).map(\.key) == ["common"])
        #expect(left.all == right.all)
        #expect(left.view.records.map(\.key) == ["both", "right"])
        #expect(left.view["both"]?.author == "bob")
        #expect(left.merge(ofRight, now: 40).isEmpty)
    }

    @Test func aDeletedKeyStaysAwayThoughANodeStillHasItsValue() throws {
        var registry = Registry()
        let old = try registry.change("a", to: [1], by: "ann", at: Self.n1, now: 1)
        _ = try registry.change("a", to: nil, by: "ann", at: Self.n1, now: 2)
        #expect(registry.merge([old], now: 3).isEmpty)
        #expect(registry.view["a"] == nil)
        #expect(registry.all.count == 1)
        _ = try registry.change("state/a", to: nil, by: "ann", at: Self.n1, now: 2)
        #expect(registry.removeExpired(now: WallTime(milliseconds: 400 * Self.day)) == false)
        #expect(
            registry.all.map(\.key) == ["a"]
                && registry.merge([old], now: WallTime(milliseconds: 400 * Self.day)).isEmpty)
    }

    @Test func registriesConvergeAfter400DaysAndKeepOnlyTheNewestOldTombstones() throws {
        var present = Registry()
        let reason = String(repeating: "r", count: 1_000)
        for number in 0..<1_500 { _ = try present.change("k\(number)", to: [1], by: "ann", at: Self.n1, now: 1) }
        var absent = present
        for number in 0..<1_500 {
            let ends = number.isMultiple(of: 2)
            _ = try present.change(
                "k\(number)", to: ends ? [2] : nil, by: "ann", reason: reason,
                until: ends ? WallTime(milliseconds: 10 + UInt64(number)) : nil,
                at: Self.n1, now: WallTime(milliseconds: ends ? 2 : 10 + UInt64(number)))
        }
        let now = WallTime(milliseconds: 400 * Self.day)
        let untidied = present.all
        _ = present.removeExpired(now: now)
        #expect((1_000..<1_050).contains(present.all.count) && present["k1499"] != nil && present["k0"] == nil)
        #expect(present.merge(untidied, now: now).isEmpty)

        #expect(absent.merge(untidied, now: now).count == 1_500)
        #expect(present.merge(absent.all, now: now).isEmpty && absent.all == present.all)
        #expect(absent.view.records.isEmpty)
    }

    @Test func aValueEndsAtItsTime() throws {
        var registry = Registry()
        let record = try registry.change("a", to: [1], by: "ann", until: 500, at: Self.n1, now: 1)
        _ = try registry.change("b", to: [1], by: "ann", until: 900, at: Self.n1, now: 1)
        #expect(registry.nextEnd == 500)
        #expect(registry.removeExpired(now: 499) == false)
        #expect(registry.removeExpired(now: 500) == true)
        #expect(registry.view.records.map(\.key) == ["b"])
        #expect(registry.nextEnd == 900)
        var other = Registry()
        _ = other.merge([record], now: 600)
        #expect(other.view["a"] == nil)
        #expect(throws: Registry.Refusal.ended) {
            try registry.change("c", to: [1], by: "ann", until: 500, at: Self.n1, now: 500)
        }
    }

    @Test func changesBeyondTheSizeLimitsAreRefused() throws {
        var registry = Registry()
        func change(_ key: String, _ value: [UInt8]?, reason: String = "") throws {
            _ = try registry.change(key, to: value, by: "ann", reason: reason, at: Self.n1, now: 1)
        }
        #expect(throws: Registry.Refusal.keyLength(max: 512)) { try change("", [1]) }
        #expect(throws: Registry.Refusal.keyLength(max: 512)) { try change(String(repeating: "k", count: 513), [1]) }
        #expect(throws: Registry.Refusal.valueLength(max: 16 << 10)) {
            try change("a", Array(repeating: 0, count: 16 << 10 + 1))
        }
        #expect(throws: Registry.Refusal.textLength(max: 1_024)) {
            try change("a", [1], reason: String(repeating: "r", count: 1_025))
        }
        let large = [UInt8](repeating: 7, count: 16 << 10)
        for number in 0..<511 { try change("large/\(number)", large) }
        #expect(throws: Registry.Refusal.full) { try change("large/511", large) }
        try change("large/510", nil)
        try change("large/511", large)
    }

    @Test func noMoreKeysAreTakenThanMayBe() throws {
        var registry = Registry()
        let records = (0..<RegistryLimits.keys).map { number in
            RegistryRecord(key: "k\(number)", value: [1], version: .init(time: 1 << 16, node: Self.n1), author: "ann")
        }
        #expect(registry.merge(records, now: 1).count == RegistryLimits.keys)
        #expect(throws: Registry.Refusal.full) { try registry.change("one", to: [1], by: "ann", at: Self.n1, now: 1) }
        _ = try registry.change("k7", to: [2], by: "ann", at: Self.n1, now: 1)
        _ = try registry.change("k7", to: nil, by: "ann", at: Self.n1, now: 1)
        _ = try registry.change("one", to: [1], by: "ann", at: Self.n1, now: 1)
    }

    @Test func keysAreFoundByTheirBeginning() throws {
        var registry = Registry()
        for key in ["b/2", "a", "b/10", "b", "c", "b/é"] {
            _ = try registry.change(key, to: [1], by: "ann", at: Self.n1, now: 1)
        }
        #expect(registry.view.entries(prefix: "b/").map(\.key) == ["b/10", "b/2", "b/é"])
        #expect(registry.view.entries(prefix: "d").isEmpty)
        #expect(registry.view.entries(prefix: "").count == 6)
    }

    @Test func theFileKeepsEverythingAndADamagedOneIsRefused() throws {
        var (registry, changes) = (Registry(), ChangeLog())
        changes.append([
            try registry.change("a", to: [1, 2], by: "ann", reason: "why", until: 99, at: Self.n1, now: 1),
            try registry.change("b", to: nil, by: "bob", at: Self.n1, now: 1),
            try registry.change("state/x", to: [1], by: "", at: Self.n1, now: 1),
        ])
        #expect(changes.records.map(\.key) == ["a", "b"])
        let bytes = RegistryFile.write(registry, changes)
        let read = try RegistryFile.read(bytes, now: 1)
        #expect(read.0.all == registry.all)
        #expect(read.1.records == changes.records)
        for index in bytes.indices {
            var damaged = bytes
            damaged[index] ^= 0x10
            #expect(throws: WireError.self) { try RegistryFile.read(damaged, now: 1) }
            #expect(throws: WireError.self) { try RegistryFile.read(Array(bytes[..<index]), now: 1) }
        }
    }
}
