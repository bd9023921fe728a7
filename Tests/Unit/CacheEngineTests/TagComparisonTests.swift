import CacheEngine
import Cluster
import Replication
import TestSupport
import Testing

/// Two nodes tell each other what tags were invalidated (cache rule: tag invalidation).
struct TagComparisonTests {
    private static func stamps(countMax: Int = TagStamps.countMax, seed: UInt64) -> TagStamps {
        var generator = SeededRandom(seed: seed)
        return TagStamps(countMax: countMax, using: &generator)
    }

    private static func invalidate(_ stamps: inout TagStamps, _ tag: UInt64, _ time: UInt64) {
        stamps.invalidate(tag, at: Version(time: time, node: 1))
    }

    /// One side reads the other to the end; how many messages that took.
    private static func read(_ reader: inout TagStamps, from other: TagStamps, countMax: Int = 100) -> Int {
        var (next, messages) = (0, 0)
        while next < TagDigest.groupCount {
            let excerpt = other.excerpt(besides: reader.digest, from: next, countMax: countMax)
            precondition(excerpt.next > next, "no step")
            reader.merge(excerpt)
            next = excerpt.next
            messages += 1
        }
        return messages
    }

    private static func settle(_ stamps: inout TagStamps) { while stamps.foldSome(100) {} }

    @Test(arguments: 1...20 as ClosedRange<UInt64>) func bothSidesEndWithTheHighestStampOfEachTag(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var (one, other) = (Self.stamps(seed: 1), Self.stamps(seed: 2))
        let tags = (0..<2_000).map { _ in random.next() }
        var highest: [UInt64: UInt64] = [:]
        for tag in tags {
            for side in 0..<2 where Bool.random(using: &random) {
                let time = UInt64.random(in: 1...10_000, using: &random)
                if side == 0 { Self.invalidate(&one, tag, time) } else { Self.invalidate(&other, tag, time) }
                highest[tag] = max(highest[tag] ?? 0, time)
            }
        }
        #expect(Self.read(&one, from: other) > 5)
        #expect(Self.read(&other, from: one) > 1)
        #expect(one.digest == other.digest)
        for tag in tags {
            #expect(one.invalidBefore(tag) == highest[tag].map { $0 + 1 } ?? 0)
            #expect(other.invalidBefore(tag) == one.invalidBefore(tag))
        }
        #expect(Self.read(&one, from: other) == 1)
        #expect(other.excerpt(besides: one.digest, from: 0).stamps.isEmpty)
    }

    /// The cluster remembers as many tags as its smallest node: what that has forgotten is void everywhere.
    @Test func theFloorTravels() {
        var (small, large) = (Self.stamps(countMax: 50, seed: 1), Self.stamps(seed: 2))
        var random = SeededRandom(seed: 3)
        for time in 1...1_000 as ClosedRange<UInt64> { Self.invalidate(&large, random.next(), time) }
        for _ in 0..<20 {
            _ = Self.read(&small, from: large)
            Self.settle(&small)
            _ = Self.read(&large, from: small)
            Self.settle(&large)
        }
        #expect(small.count == 50 && large.count == 50)
        #expect(small.digest == large.digest)
        #expect(large.digest.floor == 950)
        #expect(large.invalidBefore(7) == 951)
    }

    @Test func aGroupThatIsTooLongForAMessageGoesAsAWhole() {
        var (one, other) = (Self.stamps(seed: 1), Self.stamps(seed: 2))
        for tag in 0..<1_000 as Range<UInt64> { Self.invalidate(&other, tag, 5) }
        #expect(Self.read(&one, from: other) == 1)
        #expect(one.count == 1_000)
    }

    @Test func timesThatAreTooFarAheadAreLeftOut() {
        let excerpt = TagExcerpt(
            next: 3, floor: 11 << 16, stamps: [TagStamp(tag: 1, time: 10 << 16 | 9), TagStamp(tag: 2, time: 11 << 16)])
        #expect(
            excerpt.upTo(milliseconds: 10)
                == TagExcerpt(next: 3, floor: 0, stamps: [TagStamp(tag: 1, time: 10 << 16 | 9)]))
        #expect(excerpt.upTo(milliseconds: 11) == excerpt)
    }
}
