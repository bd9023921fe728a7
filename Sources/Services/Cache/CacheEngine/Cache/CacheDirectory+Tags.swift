import Cluster
import Reactor
package import Replication

/// Gives replication access to the node's tag stamps, which record when each tag was last invalidated. Every loop must
/// know all stamps, since any entry may have any tag (cache rule: tag invalidation).
extension CacheDirectory: TagBook {
    private var first: CacheShard { shards[0] }

    package var tagDigest: TagDigest { first.assumeIsolated { $0.tags.digest } }

    package func tagExcerpt(besides other: TagDigest, from first: Int) -> TagExcerpt {
        self.first.assumeIsolated { $0.tags.excerpt(besides: other, from: first) }
    }

    /// Passes another node's tag stamps to every shard. Ignores stamps that are too far in the future, which would
    /// invalidate all writes until then (cache rule: clock skew).
    package func mergeTags(_ excerpt: TagExcerpt) {
        let excerpt = excerpt.upTo(milliseconds: (first.loop.now + HybridClock.aheadMax).milliseconds)
        for shard in shards {
            shard.tell { $0.mergeTags(excerpt) }
        }
    }
}
