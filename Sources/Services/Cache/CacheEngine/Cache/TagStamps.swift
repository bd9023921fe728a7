package import Cluster
import Reactor
package import Replication

/// The time (*stamp*) of each tag's latest invalidation, which every loop of every node must know
/// (cache rule: tag invalidation).
///
/// An entry is void if its version is not later than the stamp of one of its tags. Only times are compared, and a tie
/// voids the entry. A stamp is chosen above the clocks of all members, so every write acknowledged earlier is below it.
/// A node that knows the stamp has advanced its clock, so its later writes are above it. A write at exactly the stamp's
/// time therefore raced with the invalidation, and a miss is the safe answer on every node. For the same reason a
/// refresh lease must be granted at a new clock time: the clock's latest time may be that of an invalidation.
///
/// The number of tags is limited to a share of the node's budget. Past the limit, the lowest stamp is *folded*: it is
/// forgotten, and its time becomes the *floor*. Every tagged entry up to the floor is void, whatever its tags. Stamps
/// are dropped lowest first, not in arrival order, because a node learns many old stamps late after a split. Arrival
/// order would raise the floor above valid entries.
///
/// The tags are spread over 64 segments, so that growth copies a 64th at a time (a fraction of a millisecond at a
/// million tags). A segment is a min-heap of stamps with an open-addressed index. A tag costs 16 bytes in the heap and
/// 5 to 11 in the index, and at worst twice that much.
package struct TagStamps: TagLookup, Sendable {
    package static let countMax = 1_000_000
    private static let segmentCount = 64
    /// Tag stamps may use at most `1 / budgetFraction` of the node's memory budget.
    private static let budgetFraction = 16
    /// Even the smallest node remembers this many tags.
    private static let countMin = 64
    /// Bytes that a tag costs at worst.
    private static let tagBytesMax = 54
    /// The most old stamps that one invalidation merges into `floor`, after the limit was lowered.
    private static let foldsMax = 64

    /// How many tags have a stamp of their own.
    package private(set) var count = 0
    /// The memory in use, which is charged to the node's budget.
    package private(set) var byteCount: Int
    private var limit: Int
    private let scatter: TagScatter
    private var segments: [TagSegment]
    /// The lowest stamp of each segment, or `UInt64.max` if it is empty.
    private var lowest: [UInt64]
    /// Every tagged entry at or below this time is void. Stamps at or below it are removed lazily.
    private var floor: UInt64 = 0
    /// The highest stamp of all tags. An entry with a later version needs no tag check.
    private var newest: UInt64 = 0
    /// Whether a stamp or the floor has risen since the last call to `takeRise`.
    private var hasRisen = false
    /// A checksum and a count for each *group*, the tags whose ids share their top eight bits. The checksum is the XOR
    /// of one hash per tag stamp.
    private var groups = Array(repeating: Group(), count: TagDigest.groupCount)

    private struct Group {
        var word: UInt64 = 0
        var count = 0

        mutating func toggle(_ stamp: TagStamp) {
            word ^= PartitionDigest.word(stamp.tag, Version(time: stamp.time, node: 0))
        }
    }

    /// `generator` seeds the hash that places tags in the index, so that clients cannot craft collisions. It affects no
    /// result.
    package init<Generator: RandomNumberGenerator>(countMax: Int = Self.countMax, using generator: inout Generator) {
        precondition(countMax > 0 && countMax <= TagSlot.heapIndexMax, "a table of \(countMax) tags")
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

    /// Changes the limit on the number of tags. Stamps over the limit are gradually merged into `floor`, oldest first.
    /// That invalidates every tagged entry up to their time, whatever its tags.
    package mutating func setLimit(_ countMax: Int) {
        precondition(countMax > 0, "a table of \(countMax) tags")
        limit = min(countMax, Self.countMax)
    }

    /// Forgets up to `most` of the oldest stamps, while there are too many or they are at or below `floor`. Each raises
    /// `floor` to at least its own time. Returns false if there was nothing to forget.
    package mutating func foldSome(_ most: Int) -> Bool {
        for folded in 0..<most {
            let segment = lowestSegment
            guard count > limit || lowest[segment] <= floor else { return folded > 0 }
            fold(segment)
        }
        return true
    }

    /// The id that the table stores for a tag, the same on every node. Tags that collide, once in 2^64 pairs, are
    /// invalidated together.
    package static func id(of tag: Span<UInt8>, seed: PlacementSeed) -> UInt64 {
        XXH3.hash(tag, seed: seed.rawValue)
    }

    /// Voids every entry with `tag` that is not later than `stamp`. A tag's highest stamp wins, whatever the order of
    /// arrival.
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
        hasRisen = true
        groups[group].toggle(TagStamp(tag: tag, time: stamp.time))
        byteCount += segments[segment].byteCount - bytesBefore
        lowest[segment] = segments[segment].lowest
        if count > limit { _ = foldSome(Self.foldsMax) }
    }

    /// Whether no entry can be void.
    var isEmpty: Bool { newest == 0 }

    /// Returns whether entries may have become void since the last call.
    mutating func takeRise() -> Bool {
        defer { hasRisen = false }
        return hasRisen
    }

    private mutating func raiseFloor(to time: UInt64) {
        guard time > floor else { return }
        floor = time
        hasRisen = true
    }

    /// Whether an entry with these tags and this version is void.
    package func isInvalid(_ tags: Span<UInt64>, _ version: Version) -> Bool {
        guard version.time <= newest else { return false }
        for index in tags.indices where invalidBefore(tags[index]) > version.time {
            return true
        }
        return false
    }

    /// The hybrid time below which entries with this tag are void: one above its stamp, or 0 if it has none.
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
        raiseFloor(to: stamp.time)
        groups[TagDigest.group(of: stamp.tag)].toggle(stamp)
        groups[TagDigest.group(of: stamp.tag)].count -= 1
        byteCount += segments[segment].byteCount - bytesBefore
        lowest[segment] = segments[segment].lowest
        count -= 1
    }
}

// MARK: - Between nodes

extension TagStamps {
    /// Checksums of the stamps, for comparing them with another node's. Nodes with equal digests have equal stamps.
    package var digest: TagDigest { TagDigest(floor: floor, words: groups.map(\.word)) }

    /// The stamps that a node with the digest `other` may lack, from tag group `first` on (see `groups`). Includes as
    /// many groups as fit in `countMax` stamps, and at least one.
    package func excerpt(besides other: TagDigest, from first: Int, countMax: Int = TagExcerpt.countMax) -> TagExcerpt {
        var isChosen = Array(repeating: false, count: TagDigest.groupCount)
        var next = first
        var chosen = 0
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

    /// Merges another node's stamps. Adopts a higher floor too, because that node has forgotten the stamps below it.
    package mutating func merge(_ excerpt: TagExcerpt) {
        raiseFloor(to: excerpt.floor)
        newest = max(newest, floor)
        for stamp in excerpt.stamps { invalidate(stamp.tag, at: Version(time: stamp.time, node: 0)) }
    }
}
