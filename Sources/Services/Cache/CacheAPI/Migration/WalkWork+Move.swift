package import CacheEngine
import Cluster
package import Reactor

/// What the move of database 0 asks of a partition.
package enum MoveStep: Sendable {
    /// The answer's `count` is the memory that the partition's movable entries would take.
    case weigh
    /// Like `WalkWork.Task.export`, for the entries of one rank. The answer's `count` is their weight.
    case export(MoveRank)
    /// Removes all movable entries, except for strings that `/v1/cache` has written since this time.
    case remove(before: WallTime)
}

extension WalkWork {
    func answer(_ step: MoveStep, from hash: UInt32, of shard: isolated CacheShard) -> WalkAnswer {
        guard shard.entries(of: .httpCache, in: partition) > 0 else { return WalkAnswer() }
        let limits = ScanLimits(entries: Self.entriesMax, visits: Self.visits)
        var bytes = 0
        switch step {
        case .weigh:
            let next = shard.walk(partition, from: hash, limits: limits) { entry, _ in
                if MoveRank(entry) != nil { bytes += entry.bytesOnceMoved }
                return true
            }
            return WalkAnswer(count: bytes, next: next)
        case .export(let rank):
            var answer = export(from: hash, of: shard) { entry in
                guard MoveRank(entry) == rank else { return false }
                bytes += entry.bytesOnceMoved
                return true
            }
            answer.count = bytes
            return answer
        case .remove(let time):
            var keys: [[UInt8]] = []
            let next = shard.walk(partition, from: hash, limits: limits) { entry, _ in
                let isOld = entry.isStructure || WallTime(hybrid: entry.version.time) <= time
                if isOld, MoveRank(entry) != nil { keys.append([UInt8](span: entry.key)) }
                return true
            }
            for key in keys { _ = shard.remove(key.span) }
            return WalkAnswer(count: keys.count, next: next)
        }
    }
}
