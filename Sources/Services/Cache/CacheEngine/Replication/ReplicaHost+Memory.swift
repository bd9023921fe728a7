import Cluster
import Replication

/// Responds to memory pressure on this node and on its followers (Cache rule 22).
extension ReplicaHost {
    /// Above this percentage of the memory budget, the node gives up copies (Cache rule 22).
    private static let pressureMax: UInt8 = 110
    private static let reliefInterval: UInt64 = 1_000
    /// Entries evicted per check for followers that are short of memory. This takes under a millisecond.
    private static let evictions = 500

    func lookAtMemory() {
        guard ranAt >= memorySeenAt + Self.pulseInterval, !replicas.isEmpty else { return }
        memorySeenAt = ranAt
        for partition in shard.takeOverfull() {
            let place = place(of: partition)
            if !ask(place, { $0.isPrimary }) { step(place) { $0.surrender(&$1, at: $2) } }
        }
        isOverfull = false
        isNearlyFull = shard.store(of: partition(at: 0)).pressure > Self.samplingPressure
        if !pressed.isEmpty, shard.evict(upTo: Self.evictions, of: pressed) > 0 { commitDrops() }
        guard ranAt >= relievedAt + Self.reliefInterval else { return }
        relievedAt = ranAt
        if shard.hasTooManyTombstones { voidAbsent() }
        surrenderExcess()
    }

    /// Stops waiting for absent nodes, so that tombstones can be dropped (Cache rule 19).
    private func voidAbsent() {
        for place in replicas.indices where ask(place, { $0.isServing }) {
            guard shard.store(of: partition(at: place)).tombstoneCount > 0 else { continue }
            step(place) { $0.voidAbsent(&$1, at: $2) }
        }
    }

    /// A node far over its budget gives up copies, largest first. It sheds only half of the excess, because they take a
    /// moment to go.
    private func surrenderExcess() {
        let pressure = Int(shard.store(of: partition(at: 0)).pressure)
        guard pressure > Self.pressureMax else { return }
        let counts = replicas.indices.map { shard.store(of: partition(at: $0)).entryCount }
        var excess = counts.reduce(0, +) * (pressure - 100) / pressure / 2
        let copies = replicas.indices.filter { counts[$0] > 0 && !ask($0) { $0.isPrimary } }
        // Groups go last: their keys cannot be loaded again.
        let ranks = replicas.indices.map { partition(at: $0).group == nil ? counts[$0] : 0 }
        for place in copies.sorted(by: { ranks[$0] > ranks[$1] }) {
            step(place) { $0.surrender(&$1, at: $2) }
            excess -= counts[place]
            if excess <= 0 { return }
        }
    }
}
