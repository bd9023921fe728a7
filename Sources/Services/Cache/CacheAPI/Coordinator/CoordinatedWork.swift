package import CacheEngine
package import Cluster
package import Host
package import Replication

/// A value that describes work for the primary of a partition. `PlainWork` adapts it to the forwarder's `Work`
/// protocol. Single-key requests, where speed counts most, skip that adapter and implement `Work` directly.
package protocol CoordinatedWork: Sendable {
    /// Whether the work may change entries. If so, its answer waits until the replicas have the change, and is
    /// remembered so that a retry does not run the work again.
    var isChange: Bool { get }

    /// The hash of the work's only key if the client pipelines its requests, and otherwise nil. `Forwarder` uses it to
    /// keep such requests in order.
    var orderedKey: UInt64? { get }

    /// Whether the work may join the `WriteLine`, which keeps pipelined changes in order. Heavy or long commands and
    /// scripts may not, because later changes would have to wait for them.
    var fitsLine: Bool { get }

    /// Whether the work can keep a node busy for seconds, so that it must not be retried on a second node. See
    /// `Work.isHeavy`.
    var isHeavy: Bool { get }

    /// Roughly how many bytes the work holds in memory.
    var byteCount: Int { get }

    var forwarded: ForwardedWork { get }

    /// Whether every key of the work satisfies `isMet`.
    func allKeys(satisfy isMet: (Span<UInt8>) -> Bool) -> Bool

    /// Whether running the work would do harm if this node lacked the partition's newest data. An increment, for
    /// example, would restart its counter. See `Work.needsContents`.
    var needsContents: Bool { get }

    /// Runs the work on its partition's loop, and returns the encoded outcome.
    func run(on shard: isolated CacheShard, _ node: NodeContext) -> [UInt8]

    /// Runs on the partition's loop, and reports the outcome to the coordinator's forwarder.
    func run(as number: ForwardNumber, in partition: PartitionID, by coordinator: Coordinator)
}

extension CoordinatedWork {
    package var orderedKey: UInt64? { nil }
    package var fitsLine: Bool { false }
    package var isHeavy: Bool { false }

    package var needsContents: Bool { false }

    package func run(as number: ForwardNumber, in partition: PartitionID, by coordinator: Coordinator) {
        coordinator.forwarder.handleOutcome(number, coordinator.shard.assumeIsolated { run(on: $0, coordinator.node) })
    }
}

/// Adapts a `CoordinatedWork` to the `Work` protocol that the forwarder expects.
final class PlainWork: Work {
    private let work: any CoordinatedWork
    private let partition: PartitionID
    private let coordinator: Coordinator
    private let completion: (Forwarder.Ending) -> Void
    private var encoded: [UInt8] = []

    init(
        _ work: any CoordinatedWork, in partition: PartitionID, on coordinator: Coordinator,
        completion: @escaping (Forwarder.Ending) -> Void = { _ in }
    ) {
        self.work = work
        self.partition = partition
        self.coordinator = coordinator
        self.completion = completion
    }

    var traits: WorkTraits {
        WorkTraits(
            isChange: work.isChange, byteCount: work.byteCount, orderedKey: work.orderedKey, fitsLine: work.fitsLine)
    }

    var isHeavy: Bool { work.isHeavy }

    func prepareToSend() -> ForwardedWork.Kind? {
        let forwarded = work.forwarded
        encoded = forwarded.bytes
        return encoded.count <= ForwardCodec.bodyMax ? forwarded.kind : nil
    }

    func write(to writer: inout WireWriter) {
        writer.append(raw: encoded)
        encoded = []
    }

    func run(as number: ForwardNumber) { work.run(as: number, in: partition, by: coordinator) }

    var needsContents: Bool { work.needsContents }

    func finish(_ ending: Forwarder.Ending) { completion(ending) }
}
