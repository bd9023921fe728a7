import Cluster
import Reactor
import Replication
import TestSupport
import Testing

struct RecentWritesTests {
    private func cachedReply(_ id: UInt64, at time: WallTime = 10_000) -> CachedReply {
        CachedReply(id: WriteID(high: 0, low: id), executedAt: time, outcome: [UInt8(id)])
    }

    private func id(_ id: UInt64) -> WriteID { WriteID(high: 0, low: id) }

    /// Keeping the last id alone added twice after an overwrite (cache rule: retries).
    @Test func aRetryIsAnsweredAfterOtherWrites() {
        var recent = RecentWrites()
        for number in 1...100 as ClosedRange<UInt64> {
            recent.insert(cachedReply(number), now: MonotonicTime(milliseconds: number))
        }
        #expect(recent.answer(to: id(1), issuedAt: 9_000) == .done(outcome: [1]))
        #expect(recent.answer(to: id(101), issuedAt: 9_000) == .unknown)
    }

    /// Cache rule: retries.
    @Test func theNewestLongOutcomesAreKept() {
        var recent = RecentWrites()
        let long = [UInt8](repeating: 2, count: CachedReply.longOutcomeBytesMax)
        for number in 1...10 as ClosedRange<UInt64> {
            recent.insert(
                CachedReply(id: id(number), executedAt: 1, outcome: long), now: MonotonicTime(milliseconds: number))
            recent.insert(cachedReply(100 + number), now: MonotonicTime(milliseconds: number))
        }
        #expect(recent.answer(to: id(2), issuedAt: 0) == .done(outcome: []))
        #expect(recent.answer(to: id(3), issuedAt: 0) == .done(outcome: long))
        #expect(recent.answer(to: id(102), issuedAt: 0) == .done(outcome: [102]))
        recent.forget(before: 10)
        #expect(recent.answer(to: id(9), issuedAt: 0) == .unknown)
        #expect(recent.answer(to: id(10), issuedAt: 0) == .done(outcome: long))
    }

    @Test func theFirstOutcomeStands() {
        var recent = RecentWrites()
        recent.insert(cachedReply(1), now: 1)
        recent.insert(CachedReply(id: id(1), executedAt: 10_005, outcome: [9]), now: 2)
        #expect(recent.answer(to: id(1), issuedAt: 0) == .done(outcome: [1]))
        #expect(recent.count == 1)
    }

    @Test func outcomesAreForgottenAfterTheirTime() {
        var recent = RecentWrites()
        recent.insert(cachedReply(1), now: 1)
        recent.insert(cachedReply(2), now: 5)
        recent.forget(before: 5)
        #expect(recent.answer(to: id(1), issuedAt: 0) == .unknown)
        #expect(recent.answer(to: id(2), issuedAt: 0) == .done(outcome: [2]))
    }

    /// A counter that all raise: who asks for the first time may have been here before, as far as clocks tell, and is
    /// not refused for what had to be forgotten.
    @Test func firstTriesAreNotRefusedHoweverManyThereAre() {
        var recent = RecentWrites()
        var refused = 0
        for number in 1...100_000 as ClosedRange<UInt64> {
            let time = WallTime(milliseconds: 10_000 + number / 100)
            if recent.answer(to: id(number), issuedAt: time) != .unknown { refused += 1 }
            recent.insert(
                CachedReply(id: id(number), executedAt: time, outcome: []),
                now: MonotonicTime(milliseconds: time.milliseconds))
        }
        #expect(refused == 0)
    }

    /// Against a naive twin: a list.
    @Test(.optimisedOnly, arguments: 0..<10 as Range<UInt64>) func aTableOfRandomWritesIsAListOfThem(_ seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let countMax = Int.random(in: 1...300, using: &random)
        var recent = RecentWrites(countMax: countMax)
        var twin: [(cachedReply: CachedReply, at: MonotonicTime)] = []
        var now: MonotonicTime = 0
        for _ in 0..<3_000 {
            now += .random(in: 0...3, using: &random)
            let id = WriteID(high: .random(in: 0..<30, using: &random), low: .random(in: 0..<30, using: &random))
            let length = Int.random(in: 0...20, using: &random)
            let cachedReply = CachedReply(
                id: id, executedAt: WallTime(milliseconds: now.milliseconds),
                outcome: (0..<length).map { _ in .random(in: 0...9, using: &random) })
            if !twin.contains(where: { $0.cachedReply.id == id }) {
                if twin.count == countMax { twin.removeFirst() }
                twin.append((cachedReply, now))
            }
            recent.insert(cachedReply, now: now)
            if Int.random(in: 0..<50, using: &random) == 0 {
                let time = now - .random(in: 0...400, using: &random)
                recent.forget(before: time)
                twin.removeAll { $0.at < time }
            }
            let asked = WriteID(high: .random(in: 0..<30, using: &random), low: .random(in: 0..<30, using: &random))
            let known = twin.first { $0.cachedReply.id == asked }.map {
                RecentWrites.Answer.done(outcome: $0.cachedReply.outcome)
            }
            #expect(
                recent.answer(to: asked, issuedAt: WallTime(milliseconds: .max / 2)) == known ?? .unknown,
                "seed \(seed)")
            #expect(recent.count == twin.count)
        }
    }

    @Test func firstTriesForAHotKeyAreNotTakenForForgottenRetries() {
        var recent = RecentWrites(countUsual: 10)
        for time in 10_000..<15_000 as Range<UInt64> {
            #expect(recent.answer(to: id(time), issuedAt: WallTime(milliseconds: time - 900)) == .unknown)
            recent.insert(
                CachedReply(id: id(time), executedAt: WallTime(milliseconds: time), outcome: []),
                now: MonotonicTime(milliseconds: time))
        }
        #expect(recent.count == 1_500)
        recent.insert(cachedReply(1), now: 20_000)
        #expect(recent.count == 10)
    }

    @Test func aFullTableRefusesWhatItMayHaveForgotten() {
        var recent = RecentWrites(countMax: 2)
        for number in 1...3 as ClosedRange<UInt64> {
            recent.insert(
                cachedReply(number, at: WallTime(milliseconds: 10_000 + number)),
                now: MonotonicTime(milliseconds: number))
        }
        #expect(recent.count == 2)
        #expect(recent.answer(to: id(1), issuedAt: 9_990) == .forgotten)
        #expect(recent.answer(to: id(4), issuedAt: 10_501) == .forgotten)
        #expect(recent.answer(to: id(4), issuedAt: 10_502) == .unknown)
    }
}
