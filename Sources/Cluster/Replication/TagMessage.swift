package import Cluster

/// When a tag was last invalidated, as nodes tell each other: a time of the hybrid clock.
package struct TagStamp: Hashable, Sendable {
    package let tag: UInt64
    package var time: UInt64

    package init(tag: UInt64, time: UInt64) {
        self.tag = tag
        self.time = time
    }
}

/// What two nodes compare of their tag stamps: one word for each group of tags, and the floor.
package struct TagDigest: Hashable, Sendable {
    package static let groupCount = 256

    package let floor: UInt64
    package let words: [UInt64]

    package init(floor: UInt64, words: [UInt64]) {
        precondition(words.count == Self.groupCount, "\(words.count) groups")
        self.floor = floor
        self.words = words
    }

    /// Ids of tags are hashes: their first eight bits.
    package static func group(of tag: UInt64) -> Int { Int(tag >> 56) }
}

/// Tag stamps of some groups that another node lacks.
package struct TagExcerpt: Hashable, Sendable {
    /// Of one message, unless a single group has more.
    package static let countMax = 8_192

    /// The first group that was not looked at yet; `groupCount`: all were.
    package let next: Int
    package let floor: UInt64
    package let stamps: [TagStamp]

    package init(next: Int, floor: UInt64, stamps: [TagStamp]) {
        self.next = next
        self.floor = floor
        self.stamps = stamps
    }

    /// What of it is not later than that, in milliseconds since 1970.
    package func upTo(milliseconds: UInt64) -> TagExcerpt {
        let isKnown = { (time: UInt64) in time >> 16 <= milliseconds }
        return TagExcerpt(next: next, floor: isKnown(floor) ? floor : 0, stamps: stamps.filter { isKnown($0.time) })
    }
}

/// What members tell each other about invalidated tags that one of them may have missed (Cache rule 24), in frames of
/// the type `tags`. Whoever asks goes on asking until all groups were looked at, so one message is under way at a time.
///
///     ask   0 | round 4 | first group 2 | floor 8 | words 256 x 8
///     told  1 | round 4 | next group 2 | floor 8 | count 4 | tag 8, time 8
package enum TagMessage: Hashable, Sendable {
    /// "This is my digest; tell me what I lack of the groups from `first` on."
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

    package init(decoding bytes: Span<UInt8>) throws(WireFault) {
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
