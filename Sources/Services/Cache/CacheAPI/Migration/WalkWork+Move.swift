import CacheEngine
import Cluster
package import Reactor

/// What a `DatabaseMove` asks of a partition.
package enum MoveStep: Sendable {
    /// The answer's `count` has bit N set if the partition has entries of the cache that is stored as N.
    case keyCounts
    /// The answer's `count` is the memory that the partition's movable entries would take.
    case weigh
    /// Like `WalkWork.Task.export`, for the movable entries. The answer's `count` is their weight.
    case export
    /// Removes the movable entries that were written up to this time.
    case remove(through: WallTime)
}

extension WalkWork {
    func answer(_ step: MoveStep, from hash: UInt32, of shard: isolated CacheShard) -> WalkAnswer {
        let limits = ScanLimits(entries: Self.entriesMax, visits: Self.visits)
        var bytes = 0
        switch step {
        case .keyCounts:
            let filled = ([.httpCache] + DatabaseID.caches).filter { shard.entries(of: $0, in: partition) > 0 }
            return WalkAnswer(count: filled.reduce(0) { $0 | 1 << $1.index })
        case .weigh:
            let next = shard.walk(partition, from: hash, limits: limits) { entry, _ in
                if MoveRank(entry, in: database) != nil { bytes += entry.bytesOnceMoved }
                return true
            }
            return WalkAnswer(count: bytes, next: next)
        case .export:
            var answer = export(from: hash, of: shard) { entry in
                guard MoveRank(entry, in: database) != nil else { return false }
                bytes += entry.bytesOnceMoved
                return true
            }
            answer.count = bytes
            return answer
        case .remove(let time):
            var keys: [[UInt8]] = []
            let next = shard.walk(partition, from: hash, limits: limits) { entry, _ in
                // `/v1/cache` writes no structures, and nodes may have written them after this one closed.
                let isOld =
                    WallTime(hybrid: entry.version.time) <= time || (entry.isStructure && database == .httpCache)
                if isOld, MoveRank(entry, in: database) != nil { keys.append([UInt8](span: entry.key)) }
                return true
            }
            for key in keys { _ = shard.remove(key.span) }
            return WalkAnswer(count: keys.count, next: next)
        }
    }
}
