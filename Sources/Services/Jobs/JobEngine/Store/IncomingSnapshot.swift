package import Cluster
package import Raft
import Reactor

/// Receives a leader's file, under a temporary name until it is complete and verified. All methods block.
package final class IncomingSnapshot: @unchecked Sendable {
    // Used by one thread at a time, and handed over with the work.

    private let file: JobFile
    private let partition: JobPartitionID
    private var draft: AtomicFile?

    package init(of file: JobFile, _ partition: JobPartitionID) {
        self.file = file
        self.partition = partition
    }

    /// After the last part the whole file is checked, or damage would spread to all copies.
    package func append(_ part: SnapshotPart) throws(JobStoreError) {
        try JobStoreError.catching {
            if part.offset == 0 {
                discard()
                draft = try AtomicFile(of: file.incoming.path)
            }
            // Most of a file can be free pages, for which this disk may have no room.
            try draft?.appendSparsely(part.bytes)
            guard part.isLast else { return }

            try draft?.commit()
            let copy = try JobDatabase(try Database(file.incoming.path), partition)
            guard copy.log.state.logID == part.logID, copy.log.state.applied == part.last else {
                throw JobStoreError.foreign
            }
            let damage = try JobDamage(in: copy.database)
            guard damage.isEmpty else { throw JobStoreError.damaged("checksums fail for \(damage)") }
        }
    }

    /// Stores this node's hard state in the snapshot, then replaces the job file, which must be closed
    /// (job rule: snapshots).
    package func install(hardState: RaftHardState) throws(JobStoreError) {
        try JobStoreError.catching {
            let copy = try JobDatabase(try Database(file.incoming.path), partition)
            try copy.adoptSnapshot(hardState: hardState)
            try copy.database.checkpointWAL(emptiesWAL: true)
        }
        try JobStoreError.catching { try file.replace(with: file.incoming) }
    }

    package func discard() {
        draft = nil
        file.incoming.remove()
    }
}
