package import Cluster
import Reactor
package import Replication

/// When tags were invalidated (Cache rule 24): the stamp of the last time, for each tag that ever was.
///
/// An entry is void when its version is not later than the stamp of one of its tags. Not later, and by time alone:
/// the stamp is taken above the highest clock of all members, so whatever was acknowledged before lies below it, and
/// whoever knows the stamp has merged it and stamps above it. A write at the very time of the stamp comes from a node
/// that did not know: it raced with the invalidation, and a miss is the safe side, on every node alike. Hence a lease
/// must be granted at a fresh stamp, not at the clock's latest one: that may be the invalidation's own.
///
/// Past the limit, a part of the node's budget, the lowest stamp is forgotten and becomes the floor: every entry that
/// has a tag and is not later is void. The lowest of all, whatever the order of arrival, because a healed node learns
/// many old stamps late; dropped first come, first gone, they would lift the floor over entries that are fine.
///
/// The tags are spread over 64 segments, so that growth copies a 64th at a time (a fraction of a millisecond at a
/// million tags). A segment is a heap by stamp with an open-addressed index; a tag costs 16 bytes and 5 to 11 of
/// index, at worst twice.
package struct TagStamps: TagLookup, Sendable {
    package static let countMax = 1_000_000
    private static let segmentCount = 64
    /// One part in so many of a node's budget is for tags.
    private static let budgetFraction = 16
    /// Even the smallest node remembers so many.
    private static let countMin = 64
    /// Bytes that a tag costs at worst.
    private static let tagBytesMax = 54
    /// Tags that an invalidation folds at most, when the limit was lowered before.
    private static let foldsMax = 64

    /// How many tags have a stamp of their own.
    package private(set) var count = 0
    /// Bytes held, for the node's budget.
    package private(set) var byteCount: Int
    private var limit: Int
    private let scatter: TagScatter
    private var segments: [TagSegment]
    /// The lowest stamp of each segment; the highest number for none.
    private var lowest: [UInt64]
    /// Every entry that has a tag and a time not above is void. Stamps that are not above it are on their way out.
    private var floor: UInt64 = 0
    /// The highest stamp of all: an entry later than this needs no look at its tags.
    private var newest: UInt64 = 0
    /// Of the tags whose ids begin with the same eight bits: the XOR of a word for each, and how many there are.
    private var groups = Array(repeating: Group(), count: TagDigest.groupCount)

    private struct Group {
        var word: UInt64 = 0
        var count = 0

        mutating func toggle(_ stamp: TagStamp) {
            word ^= PartitionDigest.word(stamp.tag, Version(time: stamp.time, node: 0))
        }
    }

    /// `generator`: makes the places of tags unpredictable; no answer depends on it.
    package init<Generator: RandomNumberGenerator>(countMax: Int = Self.countMax, using generator: inout Generator) {
        precondition(countMax > 0 && countMax <= TagSlot.placeMax, "a table of \(countMax) tags")
        limit = min(countMax, Self.countMax)
        scatter = TagScatter(key: generator.next(), factor: generator.next() | 1)
        segments = Array(repeating: TagSegment(scatter: scatter), count: Self.segmentCount)
        lowest = Array(repeating: .max, count: Self.segmentCount)
        let fixed = lowest.capacity * 8 + groups.capacity * MemoryLayout<Group>.stride
        byteCount = segments.reduce(fixed) { $0 + $1.byteCount }
    }

    /// How many tags each of `shards` may keep under a budget of `budget` bytes.
    package static func countMax(budget: Int, shards: Int) -> Int {
        min(countMax, max(countMin, budget / budgetFraction / shards / tagBytesMax))
    }

    /// From now on `countMax` are kept; those above it are folded by and by.
    package mutating func setLimit(_ countMax: Int) {
        precondition(countMax > 0, "a table of \(countMax) tags")
        limit = min(countMax, Self.countMax)
    }

    /// Forgets at most `most` of the tags above the limit, and of those that the floor covers. False: there were none.
    package mutating func foldSome(_ most: Int) -> Bool {
        for folded in 0..<most {
            let segment = lowestSegment
            guard count > limit || lowest[segment] <= floor else { return folded > 0 }
            fold(segment)
        }
        return true
    }

    /// What the table stores for a tag, the same on every node. Two tags with one id, once in 2^64 pairs, are
    /// invalidated together.
    package static func id(of tag: Span<UInt8>, seed: PlacementSeed) -> UInt64 {
        XXH3.hash(tag, seed: seed.rawValue)
    }

    /// Voids every entry with `tag` that is not later than `stamp`. A stamp that is not above the tag's last changes
    /// nothing: in whatever order stamps come, the highest stands.
    package mutating func invalidate(_ tag: UInt64, at stamp: Version) {
        newest = max(newest, stamp.time)
        guard stamp.time > floor else { return }
        let segment = Int(scatter(tag) >> 58)
        let group = TagDigest.group(of: tag)
        let bytesBefore = segments[segment].byteCount
        switch segments[segment].raise(tag, to: stamp.time) {
        case .unchanged: return
        case .raised(let former): groups[group].toggle(TagStamp(tag: tag, time: former))
        case .new:
            count += 1
            groups[group].count += 1
        }
        groups[group].toggle(TagStamp(tag: tag, time: stamp.time))
        byteCount += segments[segment].byteCount - bytesBefore
        lowest[segment] = segments[segment].lowest
        if count > limit { _ = foldSome(Self.foldsMax) }
    }

    /// Whether an entry of these tags and this version is void.
    package func isInvalid(_ tags: Span<UInt64>, _ version: Version) -> Bool {
        guard version.time <= newest else { return false }
        for index in tags.indices where invalidBefore(tags[index]) > version.time {
            return true
        }
        return false
    }

    /// The hybrid time below which entries with this tag are void: one above its stamp. 0: none is.
    package func invalidBefore(_ tag: UInt64) -> UInt64 {
        let stamp = max(floor, segments[Int(scatter(tag) >> 58)].time(of: tag) ?? 0)
        return stamp == 0 ? 0 : stamp + 1
    }

    private var lowestSegment: Int {
        var segment = 0
        for index in lowest.indices where lowest[index] < lowest[segment] { segment = index }
        return segment
    }

    private mutating func fold(_ segment: Int) {
        let bytesBefore = segments[segment].byteCount
        guard let stamp = segments[segment].removeLowest() else { return }
        floor = max(floor, stamp.time)
        groups[TagDigest.group(of: stamp.tag)].toggle(stamp)
        groups[TagDigest.group(of: stamp.tag)].count -= 1
        byteCount += segments[segment].byteCount - bytesBefore
        lowest[segment] = segments[segment].lowest
        count -= 1
    }
}

// MARK: - Between nodes

extension TagStamps {
    /// Equal digests: equal stamps.
    package var digest: TagDigest { TagDigest(floor: floor, words: groups.map(\.word)) }

    /// What a node with this digest may lack of the groups from `first` on: as many as fit, one at least.
    package func excerpt(besides other: TagDigest, from first: Int, countMax: Int = TagExcerpt.countMax) -> TagExcerpt {
        var isChosen = Array(repeating: false, count: TagDigest.groupCount)
        var (next, chosen) = (first, 0)
        while next < TagDigest.groupCount {
            if groups[next].word != other.words[next] {
                guard chosen == 0 || chosen + groups[next].count <= countMax else { break }
                isChosen[next] = true
                chosen += groups[next].count
            }
            next += 1
        }
        var stamps: [TagStamp] = []
        stamps.reserveCapacity(chosen)
        let known = max(floor, other.floor)
        for segment in segments where chosen > 0 {
            for stamp in segment.stamps where isChosen[TagDigest.group(of: stamp.tag)] && stamp.time > known {
                stamps.append(stamp)
            }
        }
        return TagExcerpt(next: next, floor: floor, stamps: stamps)
    }

    /// Learns what another node knows. A higher floor is taken over: that node has forgotten what was below.
    package mutating func merge(_ excerpt: TagExcerpt) {
        floor = max(floor, excerpt.floor)
        newest = max(newest, floor)
        for stamp in excerpt.stamps { invalidate(stamp.tag, at: Version(time: stamp.time, node: 0)) }
    }
}
