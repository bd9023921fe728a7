import CacheEngine
import Cluster
import Replication

/// Reads the work that other nodes send here: of every front that has some.
enum WorkCodec {
    /// The work that `forwarded` describes, to be done by `coordinator` on its partition.
    static func decode(
        _ forwarded: ForwardedWork, of partition: PartitionID, on coordinator: Coordinator
    ) throws(WireFault) -> any CoordinatedWork {
        var reader = WireReader(forwarded.bytes.span)
        let work: any CoordinatedWork
        switch forwarded.kind {
        case .commands, .versions:
            guard let commands = coordinator.commands else { throw .invalid }
            work = try commands.work(forwarded.kind, &reader)
        case .exchange: work = try ForwardedExchange(&reader, on: coordinator)
        case .batch: work = try BatchWork(&reader)
        case .walk: work = try WalkWork(&reader, of: partition)
        }
        try reader.finish()
        // The shard of this loop has no place for keys of others, and only this partition is known to be this node's.
        guard work.allKeys(satisfy: { coordinator.shard.partition(of: $0) == partition }) else { throw .invalid }
        return work
    }
}
