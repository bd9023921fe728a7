import CacheEngine
import Replication
import TestSupport

/// The tag stamps of a node as a dictionary, told a few groups at a time.
final class NaiveTags: TagBook {
    let stamps = Monitor<[UInt64: UInt64]>([:])

    private func words(_ stamps: [UInt64: UInt64]) -> [UInt64] {
        var words = Array(repeating: 0 as UInt64, count: TagDigest.groupCount)
        for (tag, time) in stamps { words[TagDigest.group(of: tag)] ^= tag &* 31 &+ time }
        return words
    }

    var tagDigest: TagDigest { TagDigest(floor: 0, words: words(stamps.now)) }

    func tagExcerpt(besides other: TagDigest, from first: Int) -> TagExcerpt {
        let next = min(first + 100, TagDigest.groupCount)
        let (known, words) = (stamps.now, words(stamps.now))
        let differing = (first..<next).filter { words[$0] != other.words[$0] }
        return TagExcerpt(
            next: next, floor: 0,
            stamps: known.filter { differing.contains(TagDigest.group(of: $0.key)) }.map {
                TagStamp(tag: $0.key, time: $0.value)
            })
    }

    func mergeTags(_ excerpt: TagExcerpt) {
        stamps.withLock { stamps in
            for stamp in excerpt.stamps { stamps[stamp.tag] = max(stamps[stamp.tag] ?? 0, stamp.time) }
        }
    }
}
