package import CacheEngine
package import Host
package import Replication

/// Something that can be done at the primary of a partition: on this node, or, written down, on another.
package protocol CoordinatedWork: Sendable {
    /// It may change entries, so that its answer waits for copies and has to be remembered.
    var isChange: Bool { get }

    /// The hash of its only key, if its client does not wait for each answer: see `Forwarder`.
    var orderedKey: UInt64? { get }

    /// Bytes that it holds on to, about.
    var byteCount: Int { get }

    var forwarded: ForwardedWork { get }

    /// Whether all its keys are so.
    func allKeys(satisfy isMet: (Span<UInt8>) -> Bool) -> Bool

    /// Does it on the loop of its partition and calls `completion` there, once, with the outcome: at once if it changes
    /// anything, so that the changes are its own.
    func run(
        on shard: isolated CacheShard, _ node: NodeContext, completion: @escaping @Sendable (_ outcome: [UInt8]) -> Void
    )

    /// Whoever has sent it here waits for it no longer. On its loop.
    func withdraw()
}

extension CoordinatedWork {
    package var orderedKey: UInt64? { nil }

    /// What is done at once has nothing to end.
    package func withdraw() {}
}
