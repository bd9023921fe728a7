import Cluster
import JobEngine
import Raft
import Reactor

// The partition as the rest of the job plane sees it: values, never the store.
extension QueuePartition {
    struct Status: Sendable {
        let id: JobPartitionID
        let isLeader: Bool
        let use: JobUse
        let divergedFile: String?
        /// Present while the file is open.
        let copy: OpenCopy?
    }

    /// See `JobReplica` for the flags.
    struct OpenCopy: Sendable {
        /// Rises each time the file is opened.
        let opening: UInt64
        let term: Term
        let automation: AutomationStatus
        let statistics: JobStoreStatistics
        let hasCaughtUp: Bool
        let isDiskHung: Bool
        let isDisputed: Bool
        let areMembersCurrent: Bool
        let timeAhead: UInt64?
    }

    /// On the partition's loop.
    nonisolated var status: Status {
        assumeIsolated {
            Status(id: $0.id, isLeader: $0.isLeader, use: $0.use, divergedFile: $0.divergedFile, copy: $0.openCopy)
        }
    }

    private var openCopy: OpenCopy? {
        guard let store else { return nil }
        return OpenCopy(
            opening: openingCount, term: store.raft.promise.term, automation: store.replica.status.automation,
            statistics: store.statistics, hasCaughtUp: store.replica.hasCaughtUp, isDiskHung: store.replica.isDiskHung,
            isDisputed: store.replica.isDisputed, areMembersCurrent: store.replica.areMembersCurrent,
            timeAhead: store.replica.timeAhead)
    }
}
