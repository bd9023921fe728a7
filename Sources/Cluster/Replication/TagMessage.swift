package import Cluster

/// The time at which a tag was last invalidated, by the hybrid clock.
package struct TagStamp: Hashable, Sendable {
    package let tag: UInt64
    package var time: UInt64

    package init(tag: UInt64, time: UInt64) {
        self.tag = tag
        self.time = time
    }
}

/// A summary of a node's tag stamps, for comparison with a peer: one hash per group of tags, and the floor.
package struct TagDigest: Hashable, Sendable {
    package static let groupCount = 256

    /// Every tagged entry written at or before this time is void, whatever its tags.
    package let floor: UInt64
    package let words: [UInt64]

    package init(floor: UInt64, words: [UInt64]) {
        precondition(words.count == Self.groupCount, "\(words.count) groups")
        self.floor = floor
        self.words = words
    }

    /// A tag id is already a hash, so its top eight bits choose the group.
    package static func group(of tag: UInt64) -> Int { Int(tag >> 56) }
}

/// The tag stamps that another node may lack, for some of the groups.
package struct TagExcerpt: Hashable, Sendable {
    /// Stamps in one message. A single group may have more.
    package static let countMax = 8_192

    /// The first group that has not been examined yet, or `TagDigest.groupCount` if all have.
    package let next: Int
    package let floor: UInt64
    package let stamps: [TagStamp]

    package init(next: Int, floor: UInt64, stamps: [TagStamp]) {
        self.next = next
        self.floor = floor
        self.stamps = stamps
    }

    /// The excerpt without any stamp or floor that is later than `milliseconds` since 1970.
    package func upTo(milliseconds: UInt64) -> TagExcerpt {
        let isKnown = { (time: UInt64) in time >> 16 <= milliseconds }
        return TagExcerpt(next: next, floor: isKnown(floor) ? floor : 0, stamps: stamps.filter { isKnown($0.time) })
    }
}

/// Lets a member catch up on tag invalidations that it may have missed (cache rule: tag invalidation). Sent in frames
/// of type `tags`. The asker keeps asking until all groups are covered, so only one message is in flight at a time.
///
///     ask   0 | round 4 | first group 2 | floor 8 | words 256 x 8
///     told  1 | round 4 | next group 2 | floor 8 | count 4 | tag 8, time 8
package enum TagMessage: Hashable, Sendable {
    /// "This is my digest; send me the stamps that I lack, from group `first` on."
    case ask(round: UInt32, first: Int, TagDigest)
    case told(round: UInt32, TagExcerpt)

    package func encoded() -> [UInt8] {
        switch self {
        case .ask(let round, let first, let digest):
            var writer = WireWriter(capacity: 16 + digest.words.count * 8)
            writer.append(UInt8(0))
            writer.append(round)
            writer.append(UInt16(first))
            writer.append(digest.floor)
            for word in digest.words { writer.append(word) }
            return writer.bytes
        case .told(let round, let excerpt):
            var writer = WireWriter(capacity: 20 + excerpt.stamps.count * 16)
            writer.append(UInt8(1))
            writer.append(round)
            writer.append(UInt16(excerpt.next))
            writer.append(excerpt.floor)
            writer.append(UInt32(excerpt.stamps.count))
            for stamp in excerpt.stamps {
                writer.append(stamp.tag)
                writer.append(stamp.time)
            }
            return writer.bytes
        }
    }

    package init(decoding bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        let kind = try reader.number(UInt8.self)
        let round = try reader.number(UInt32.self)
        let group = Int(try reader.number(UInt16.self))
        let floor = try reader.number(UInt64.self)
        guard group <= TagDigest.groupCount else { throw .invalid }
        switch kind {
        case 0:
            var words: [UInt64] = []
            for _ in 0..<TagDigest.groupCount { words.append(try reader.number()) }
            self = .ask(round: round, first: group, TagDigest(floor: floor, words: words))
        case 1:
            let count = Int(try reader.number(UInt32.self))
            guard count == reader.remaining / 16 else { throw .invalid }
            var stamps: [TagStamp] = []
            stamps.reserveCapacity(count)
            for _ in 0..<count { stamps.append(TagStamp(tag: try reader.number(), time: try reader.number())) }
            self = .told(round: round, TagExcerpt(next: group, floor: floor, stamps: stamps))
        default: throw .invalid
        }
        try reader.finish()
    }
}
