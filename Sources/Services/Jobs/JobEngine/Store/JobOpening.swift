package import Cluster
package import Raft
import Reactor

/// Says which copy to open, and how an existing file may be used. A missing file alone never permits starting a new
/// log: an empty queue would replace a full one (job rule: bootstrap).
package struct JobOpening: Sendable {
    package enum Purpose: Sendable {
        /// The file has to be a copy of this log.
        case resume
        /// The log begins here: with a restored file, with the jobs of this node's copy of an earlier log, or else with
        /// none.
        case found
    }

    let purpose: Purpose
    let file: JobFile?
    let partition: JobPartitionID
    let logID: UInt64
    let own: RaftMember

    /// - Parameter file: nil keeps the jobs in memory (`tribe dev`).
    package init(_ purpose: Purpose, _ file: JobFile?, _ partition: JobPartitionID, logID: UInt64, own: RaftMember) {
        self.purpose = purpose
        self.file = file
        self.partition = partition
        self.logID = logID
        self.own = own
    }

    /// Blocking.
    func open(_ settings: JobStoreSettings) throws(JobStoreError) -> JobDatabase {
        guard purpose == .found || file?.exists == true else { throw file?.damaged.map { .setAside($0) } ?? .missing }
        if purpose == .found, let file, file.restored.exists { try adoptRestored(file) }
        var wasUsed = true
        if let copy = try openIfFitting(settings, &wasUsed) { return copy }
        guard let file else { throw .missing }
        let aside = file.retire(as: .givenUp, wasUsed: wasUsed)
        guard purpose == .found, let copy = try openIfFitting(settings, &wasUsed) else {
            throw aside.map { .givenUp($0) } ?? .missing
        }
        return copy
    }

    /// A restored file of another log is left over from a restore that was cut short.
    private func adoptRestored(_ file: JobFile) throws(JobStoreError) {
        do throws(DatabaseError) {
            guard try JobLogState(in: try Database(file.restored.path)).logID == logID else { return }
        } catch {
            // Going on would found an empty log in place of the restored one.
            throw .file(path: file.restored.path, reason: "\(error); remove it, unless a restore has just ended")
        }
        if file.exists {
            let wasUsed = (try? JobDatabase(try Database(file.path), partition))?.isUsed ?? true
            _ = file.retire(as: .givenUp, wasUsed: wasUsed)
        }
        try JobStoreError.catching { try file.replace(with: file.restored) }
    }

    private func openIfFitting(_ settings: JobStoreSettings, _ wasUsed: inout Bool) throws(JobStoreError)
        -> JobDatabase?
    {
        try JobStoreError.catching {
            try file?.prepare()
            let copy = try JobDatabase(
                try Database(file?.path, settings.databaseSettings), partition)
            // A damaged job is reported when it is used. It must not keep the others from being served.
            try? copy.machine.rebuildFailures()
            if let file, copy.storedCheckpoint != nil { try copy.replay(try file.readRedoLog()) }
            guard copy.log.state.logID != logID else { return copy }

            wasUsed = copy.isUsed
            // Jobs without a log have been given up.
            let isOrphan = copy.log.state.logID == nil && copy.machine.last.number > 0
            guard purpose == .found, !isOrphan else { return nil }
            try copy.found(logID, as: own)
            try copy.database.checkpointWAL()
            return copy
        }
    }
}

/// What becomes of a copy's file once it is closed.
package enum JobClosing: Sendable {
    case keep
    /// The copy differs from the others, and is set aside (job rule: divergence).
    case diverged
    /// The copy is a sole voter from an earlier time. It is set aside, or deleted if it never had a job
    /// (job rule: sole voter).
    case outvoted
}

extension JobDatabase {
    /// Entries that are not applied may hold jobs too.
    var isUsed: Bool {
        machine.last.number > 0
            || log.unapplied.contains {
                $0.content.kind == .command && JobEntry.machineVersion(upgradedBy: $0.content.bytes) == nil
            }
    }
}
