package import Cluster
package import Raft
import Reactor

/// Which copy is to be opened, and what may be made of the file that is found. A missing file is never permission to
/// begin: an empty queue would stand in for a full one (Job rule 3).
package struct JobOpening: Sendable {
    package enum Purpose: Sendable {
        /// The file has to be a copy of this log.
        case resume
        /// The log begins here: with the jobs of this node's copy of an earlier log, or else with none.
        case found
        /// The log begins with a file from before jobs were replicated (Job rule 40).
        case upgrade
    }

    let purpose: Purpose
    let file: JobFile?
    let partition: JobPartitionID
    let log: UInt64
    let own: RaftMember

    /// - Parameter file: nil keeps the jobs in memory (`tribe dev`).
    package init(_ purpose: Purpose, _ file: JobFile?, _ partition: JobPartitionID, log: UInt64, own: RaftMember) {
        (self.purpose, self.file, self.partition, self.log, self.own) = (purpose, file, partition, log, own)
    }

    /// Blocking.
    func open(_ settings: JobStoreSettings) throws(JobStoreFault) -> JobCopy {
        guard purpose == .found || file?.exists == true else { throw file?.damaged.map { .setAside($0) } ?? .missing }
        if let copy = try openIfFitting(settings) { return copy }
        guard let aside = file?.setAside(as: .givenUp) else { throw .missing }
        guard purpose == .found, let copy = try openIfFitting(settings) else { throw .givenUp(aside) }
        return copy
    }

    private func openIfFitting(_ settings: JobStoreSettings) throws(JobStoreFault) -> JobCopy? {
        try JobStoreFault.catching {
            try file?.prepare()
            let copy = try JobCopy(try Database(file?.path, settings.database(isInMemory: file == nil)), partition)
            guard copy.log.state.log != log else { return copy }
            // Jobs without a log were given up before the upgrade.
            let isOrphan = copy.log.state.log == nil && copy.machine.last.number > 0
            guard purpose == .upgrade || purpose == .found && !isOrphan else { return nil }
            try copy.found(log, as: own)
            try copy.database.checkpoint()
            return copy
        }
    }
}
