import Cluster
import Replication

// MARK: - The snapshot of a clean stop

extension CacheNode {
    var snapshot: [UInt8] {
        var writer = WireWriter()
        writer.append(own.boot.rawValue)
        for (index, replica) in replicas.enumerated() {
            writer.append(sized: { replica.savedState.write(to: &$0) })
            let entries = stores[index].held.values.sorted { $0.keyHash < $1.keyHash }
            let message = ReplicationMessage(
                partition: partitions[index], primaryEpoch: .none, body: .exchanged(session: 0, entries))
            writer.append(raw: ReplicationCodec.payload(message))
        }
        return writer.bytes
    }

    /// Loads the file only if the last process wrote it.
    func load(_ snapshot: [UInt8], formerBoot: BootID?) throws(WireError) {
        var reader = WireReader(snapshot.span)
        guard BootID(rawValue: try reader.number()) == formerBoot || mutation.loadsAfterCrash else { return }
        settings.isAfterCleanStop = true
        for index in partitions.indices {
            var length = Int(try reader.number(UInt32.self))
            savedStates[index] = try SavedReplicaState(reading: try reader.span(length), mayBeStale: false)
            length = Int(try reader.number(UInt32.self))
            guard case .exchanged(_, let entries) = try ReplicationCodec.decode(try reader.span(length)).body else {
                throw .invalid
            }
            for entry in entries { _ = stores[index].apply(entry) }
        }
    }
}
