import Cluster
import Reactor
package import Replication

/// The tag stamps of a node: each loop has all of them, since entries of any key may have a tag (Cache rule 24).
extension CacheDirectory: TagBook {
    private var first: CacheShard { shards[0] }

    package var tagDigest: TagDigest { first.assumeIsolated { $0.tags.digest } }

    package func tagExcerpt(besides other: TagDigest, from first: Int) -> TagExcerpt {
        self.first.assumeIsolated { $0.tags.excerpt(besides: other, from: first) }
    }

    /// Ignores stamps from a clock that is too far ahead, which would invalidate all writes until that time (rule 15).
    package func learnTags(_ excerpt: TagExcerpt) {
        let excerpt = excerpt.upTo(milliseconds: first.loop.now + HybridClock.aheadMax)
        for shard in shards {
            shard.tell { $0.learn(excerpt) }
        }
    }
}
