import Testing

@testable import CacheEngine

struct HotKeysTests {
    private static func read(_ number: Int, _ keys: inout HotKeys, now: UInt64 = 0) {
        let key = Array("\(number)".utf8)
        keys.count(key.span, hash: UInt64(number), now: now)
    }

    @Test func aQuietCacheIsCountedExactlyAndForgottenAfterTwoMinutes() {
        var keys = HotKeys()
        for number in [1, 2, 2, 2] { Self.read(number, &keys) }
        Self.read(1, &keys, now: 60_000)
        let counts = ([60_000, 120_000, 180_000] as [UInt64]).map { HotKeys.ranking(keys.items(now: $0)).map(\.reads) }
        #expect(counts == [[3, 2], [1], []])
    }

    @Test func hotKeysStandOutAmongManyThatAreReadOnce() {
        var keys = HotKeys()
        // Both hot keys are in one set, and come in a regular pattern.
        for turn in 0..<400_000 { Self.read(turn % 4 == 0 ? 32 : turn % 8 == 1 ? 64 : 100 + turn / 2, &keys) }
        let ranking = HotKeys.ranking(keys.items(now: 0))
        #expect(ranking.prefix(2).map { String(decoding: $0.key, as: UTF8.self) } == ["32", "64"])
        #expect((85_000...115_000).contains(ranking[0].reads) && (40_000...60_000).contains(ranking[1].reads))
        #expect(ranking.count == HotKeys.listMax && ranking[2].reads < 1_000)
    }

    @Test func longKeysAreNotTracked() {
        var keys = HotKeys()
        let key = [UInt8](repeating: 1, count: HotKeys.keyMax + 1)
        keys.count(key.span, hash: 1, now: 0)
        let items = keys.items(now: 0)
        #expect(items.isEmpty)
    }
}
