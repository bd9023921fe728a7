import CacheEngine
import Host
import Reactor
import Settings
import Web

// Warnings about data that is missing or at risk while the node keeps serving.
extension CacheService {
    /// How long after startup, in seconds, the node warns that it could not load its whole snapshot.
    private static let lossNoticeTime = 3_600
    /// Versions that are this many milliseconds ahead of the wall clock cause a warning.
    private static let versionLeadMax = Interval.minutes(1)

    package var warnings: [String] {
        var warnings: [String] = []
        if directory.account.hasUnloggedEntries, settings.snapshotInterval == nil, !settings.isDevelopment {
            warnings.append(
                "holds never-evicted entries, such as lists or database 8, that are not saved to disk: set "
                    + "cache.snapshot.every")
        }
        if snapshotStatistics?.isFailing == true {
            warnings.append("could not save its last snapshot: its log says why")
        }
        if let recentLoss { warnings.append(recentLoss) }
        if case let count = orphanCount, count > 0 {
            warnings.append("serves \(count) partitions whose newest data may be only on nodes that are away")
        }
        if isKeptNearlyFull {
            warnings.append(
                "has used over \(MemoryLimits.keptWarningPercent)% of its memory for never-evicted entries, and "
                    + "refuses additions with OOM when that is full: remove keys, or raise cache.memory")
        }
        if let versionsAheadUntil {
            warnings.append(
                "has cache versions from a clock that was ahead: restart no node before "
                    + "\(versionsAheadUntil.rfc3339.text), or old values can come back")
        }
        return warnings + durableWarnings
    }

    /// One gauge per cache problem, which is 1 while that problem lasts. The alert `needs-attention` watches these
    /// gauges.
    var conditions: MetricFamily {
        var family = MetricFamily.conditions
        family.add(orphanCount > 0 ? 1 : 0, ("name", "copies_away"))
        family.add(isKeptNearlyFull ? 1 : 0, ("name", "kept_memory_full"))
        family.add(hasDurableTrouble ? 1 : 0, ("name", "group_refuses"))
        family.add(versionsAheadUntil == nil ? 0 : 1, ("name", "versions_ahead"))
        guard let snapshotStatistics else { return family }
        family.add(snapshotStatistics.isFailing ? 1 : 0, ("name", "snapshot_failed"))
        family.add(recentLoss == nil ? 0 : 1, ("name", "snapshot_incomplete"))
        return family
    }

    private var isKeptNearlyFull: Bool {
        directory.account.kept > directory.account.limits.keptWarning
    }

    /// The time of the newest version, if it is far ahead. A restarted node's writes would lose against such versions.
    /// A node without peers compares no versions with others.
    private var versionsAheadUntil: Timestamp? {
        let newest = directory.shards.map(\.newestVersionTime).max() ?? 0
        guard newest > (loop.now + Self.versionLeadMax).milliseconds, !LoopCache.of(loop).replicas.isAlone else {
            return nil
        }
        return Timestamp(milliseconds: min(Int64(newest), Timestamp.range.upperBound))
    }

    private var orphanCount: Int { replication.orphanCount }

    private var recentLoss: String? {
        Int(LoopParts.of(loop).node.uptimeSeconds) < Self.lossNoticeTime ? kept.loss : nil
    }
}
