import Cluster
import Reactor
import Replication

/// Responds to memory pressure. A primary evicts for followers that are over budget, and a node that is far over its
/// own budget gives up copies (cache rule: eviction).
extension ReplicaHost {
    /// The number of partitions whose primaries one check tells that this node is over its budget.
    private static let reportsMax = 32

    func checkMemory() {
        guard !replicas.isEmpty, memory.beginCheck(at: ranAt) else { return }
        for partition in shard.takeOverfull() {
            let localPartition = localPartition(of: partition)
            if !withReplica(localPartition, { $0.isPrimary }) {
                step(localPartition) { $0.requestDismissal(&$1, at: $2) }
            }
        }
        memory.finishCheck(percent: shard.pressure)
        if stores[0].pressure > MemoryLimits.fullPressure { reportPressure() }
        guard memory.beginExcessCheck(at: ranAt) else { return }
        if shard.hasTooManyTombstones { voidAbsent() }
        giveUpExcess()
    }

    /// Asks primaries to evict even if they stream no writes.
    private func reportPressure() {
        var left = Self.reportsMax
        for _ in replicas.indices where left > 0 {
            let localPartition = memory.nextReporter(of: replicas.count)
            guard summaries[localPartition].isFollowing else { continue }
            step(localPartition) { $0.reportPressure(&$1, at: $2) }
            left -= 1
        }
    }

    /// Handles the memory use that a follower has reported. If it is too high, this node evicts now or in the next
    /// round.
    func handlePressure(_ pressure: UInt8, of node: NodeID) {
        guard relief.recordPressure(pressure, of: node) else { return }
        relieveFollower()
        setTimer(now: ranAt)
    }

    func relieveFollower() {
        guard let node = relief.takeDueFollower(now: loop.monotonicNow) else { return }
        func inFlight(at localPartition: Int) -> Range<UInt64> {
            withReplica(localPartition) { $0.unacknowledged(by: node) }
        }
        let awaited = relief.awaited[node] ?? []
        if awaited.contains(where: { inFlight(at: $0.localPartition).contains($0.sequence) }) {
            return relief.repeatRound(for: node)
        }

        let followed = replicas.indices.filter {
            summaries[$0].isServing && withReplica($0) { $0.isFollowed(by: node) }
        }
        if shard.evictShare(of: followed.map(partition)) == 0 { relief.repeatRound(for: node) }
        commitDrops()
        relief.awaited[node] = followed.compactMap { localPartition in
            inFlight(at: localPartition).last.map { (localPartition, $0) }
        }
    }

    /// Stops keeping tombstones for nodes that are absent, so that their memory can be freed. Those nodes must then
    /// discard their copies when they return (cache rule: tombstones).
    private func voidAbsent() {
        for localPartition in replicas.indices where withReplica(localPartition, { $0.isServing }) {
            guard shard.store(of: partition(at: localPartition)).tombstoneCount > 0 else { continue }
            step(localPartition) { $0.voidAbsent(&$1, at: $2) }
        }
    }

    /// Gives up copies of partitions, largest first, if the node is far over its budget. It aims to free only half of
    /// the excess, because the memory takes a moment to be freed.
    private func giveUpExcess() {
        let pressure = Int(shard.pressure)
        guard memory.finishExcessCheck(percent: UInt8(pressure)) else { return }

        let counts = replicas.indices.map { shard.store(of: partition(at: $0)).entryCount }
        var excess = counts.reduce(0, +) * (pressure - 100) / pressure / 2
        let copies = replicas.indices.filter { counts[$0] > 0 && !withReplica($0) { $0.isPrimary } }
        // The partitions of databases 8 to 15 go last, because applications cannot reload their keys like cached
        // values.
        let ranks = replicas.indices.map { partition(at: $0).database == nil ? counts[$0] : 0 }
        for localPartition in copies.sorted(by: { ranks[$0] > ranks[$1] }) {
            step(localPartition) { $0.requestDismissal(&$1, at: $2) }
            excess -= counts[localPartition]
            if excess <= 0 { return }
        }
    }
}
