import Cluster
import Reactor
import Replication
import TestSupport

// MARK: - Memory, in simple form

/// A budget in entries. Only what clients have given up to eviction is ever evicted, the oldest first, and only by the
/// primary (cache rule: eviction).
extension CacheNode {
    private static let pressureMax: UInt8 = 110
    private static let surrenderInterval: Interval = 1_000
    private static let evictions = 16

    private var pressure: UInt8 {
        UInt8(clamping: stores.reduce(0) { $0 + $1.entryCount } * 100 / max(entriesMax, 1))
    }

    /// Acknowledgements carry it.
    func notePressure() {
        let pressure = pressure
        for localPartition in stores.indices where stores[localPartition].pressure != pressure {
            stores[localPartition].pressure = pressure
        }
    }

    func lookAtMemory() {
        guard !replicas.isEmpty else { return }
        notePressure()
        let pressure = pressure
        let full = pressures.filter { $0.value > 100 }.keys
        pressures = [:]
        let pressed = replicas.indices.filter { localPartition in
            let (isServing, isFollowerPressed) = ask(localPartition) {
                ($0.isServing, full.contains(where: $0.isFollowed))
            }
            return (isServing || mutation.evictsCopies) && (pressure > 100 || isFollowerPressed)
        }
        evict(of: pressed)
        guard pressure > Self.pressureMax else {
            fullSince = nil
            return
        }
        // A budget of some entries is passed by one new copy: primaries have a second to evict.
        fullSince = fullSince ?? now
        guard let since = fullSince, now >= since + Self.surrenderInterval else { return }
        fullSince = now
        let copies = replicas.indices.filter { !replicas[$0].isPrimary && stores[$0].entryCount > 0 }
        guard let localPartition = copies.max(by: { stores[$0].entryCount < stores[$1].entryCount }) else { return }
        let moment = moment
        news.append(.surrendered)
        step(localPartition) { $0.requestDismissal(&$1, at: moment) }
    }

    private func evict(of localPartitions: [Int]) {
        let candidates = localPartitions.flatMap { localPartition in
            stores[localPartition].held.values.filter { CacheLayout.use(of: $0.keyHash) == .spare && !$0.isTombstone }
                .map { (localPartition: localPartition, entry: $0) }
        }.sorted { ($0.entry.version, $0.entry.keyHash) < ($1.entry.version, $1.entry.keyHash) }
        for (localPartition, entry) in candidates.prefix(Self.evictions) {
            let leavesTombstone = replicas[localPartition].dropsLeaveTombstones
            drop(
                [
                    ReplicaEntry(
                        keyHash: entry.keyHash, version: entry.version,
                        content: .drop(.evicted, leavesTombstone: leavesTombstone))
                ], at: localPartition)
        }
    }
}

extension ReplicaEntry {
    var isTombstone: Bool { if case .drop = content { true } else { false } }
}
