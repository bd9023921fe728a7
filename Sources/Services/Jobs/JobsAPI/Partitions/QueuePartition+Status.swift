import Cluster
import JobEngine
import Raft
import Reactor

// The partition's status for the rest of the job service, which sees copied values but never the store.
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
        let failures: QueueFailures
        let waitCounts: [String: UInt64]
        let expiries: ExpiryCounts
        let statistics: JobStoreStatistics
        let hasCaughtUp: Bool
        let isDiskHung: Bool
        let isDisputed: Bool
        let timeAhead: Interval?
        let redoLogWarning: String?
        let isUsed: Bool
    }

    /// Must be read on the partition's loop.
    nonisolated var status: Status {
        assumeIsolated {
            Status(id: $0.id, isLeader: $0.isLeader, use: $0.use, divergedFile: $0.divergedFile, copy: $0.openCopy)
        }
    }

    private var openCopy: OpenCopy? {
        guard let store else { return nil }
        return store.withReplica { [statistics = store.statistics, redoLogWarning = store.redoLogWarning] in
            OpenCopy(
                opening: openingCount, term: $0.raft.hardState.term, automation: $0.status.automation,
                failures: $0.status.failures, waitCounts: $0.status.waitCounts, expiries: expiries,
                statistics: statistics,
                hasCaughtUp: $0.hasCaughtUp, isDiskHung: $0.isDiskHung,
                isDisputed: $0.isDisputed, timeAhead: $0.timeAhead, redoLogWarning: redoLogWarning,
                isUsed: $0.status.isUsed)
        }
    }
}
