package import Cluster

extension ShardKeyspace {
    package var dirtyKeys: DirtyKeys { box.contents.table.dirtyKeys }

    /// Empties a durable database as one write of the running transaction, which must then be able to finish.
    package func removeAll(ofDurable database: DatabaseID) {
        guard let partition = database.partition else { preconditionFailure("database \(database.number) is spread") }
        let count = shard.assumeIsolated { $0.clear(partition, of: database) }
        if count > 0 { batch.noteChange() } else { batch.noteWrite() }
    }
}
