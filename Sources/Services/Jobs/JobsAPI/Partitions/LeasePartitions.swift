import Cluster
import JobEngine
import Reactor

/// This node's job partitions, as `WaitingLeases` uses them.
protocol LeasePartitions: AnyObject {
    var loop: EventLoop { get }
    /// The partitions that this node led at the last reconciliation.
    var led: Set<JobPartitionID> { get }

    func leads(_ partition: JobPartitionID) -> Bool
    func jobPartition(of queue: String) -> JobPartitionID
    /// By queue.
    func rules(in partition: JobPartitionID) -> [String: QueueRules]
    /// The answer is nil if this node does not lead the partition.
    func run(
        _ command: JobCommand, in partition: JobPartitionID, id: WriteID?, completion: @escaping JobStore.Completion)
    /// See `JobReplica.checkReadyJobs`.
    func checkReadyJobs(for part: LeaseCall.Part, completion: @escaping JobStore.Completion)
}

extension HeldPartitions: LeasePartitions {
    var led: Set<JobPartitionID> { Set(statuses.filter(\.isLeader).map(\.id)) }

    func leads(_ partition: JobPartitionID) -> Bool { self[partition]?.assumeIsolated { $0.isLeader } == true }

    func jobPartition(of queue: String) -> JobPartitionID { JobPartitionID(of: queue, count: all.count) }

    func rules(in partition: JobPartitionID) -> [String: QueueRules] {
        self[partition]?.status.copy?.automation.rules ?? [:]
    }

    func run(
        _ command: JobCommand, in partition: JobPartitionID, id: WriteID?, completion: @escaping JobStore.Completion
    ) {
        guard let partition = self[partition] else { return completion(nil) }
        partition.run(command, id: id, completion: completion)
    }

    func checkReadyJobs(for part: LeaseCall.Part, completion: @escaping JobStore.Completion) {
        guard let partition = self[part.partition] else { return completion(nil) }
        partition.checkReadyJobs(for: part.request, completion: completion)
    }
}
