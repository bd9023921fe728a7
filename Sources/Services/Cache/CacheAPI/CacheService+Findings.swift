import CacheEngine
import Cluster
package import Host
import Reactor
import Settings

// Warnings about data that is missing or at risk while the node keeps serving.
extension CacheService {
    /// How long after startup, in seconds, the node warns of keys that it has lost.
    static let lossNoticeTime = 3_600
    /// Versions that are this far ahead of the wall clock cause a warning.
    private static let versionLeadMax = Interval.minutes(1)
    /// With eviction off, the node warns beyond this share of its budget.
    private static let fullWarningPercent = 90

    package var findings: [Finding] {
        var findings: [Finding] = []
        if directory.account.kept > 0, begin.dataDirectory == nil, !settings.isDevelopment {
            findings.append(Finding(.keptUnsaved))
        }
        if let recentLoss { findings.append(recentLoss) }
        if case let count = replication.orphanCount, count > 0 { findings.append(Finding(.copiesAway, "\(count)")) }
        if replication.refusingCount > 0 { findings.append(Finding(.cacheInMinority)) }
        if isKeptNearlyFull { findings.append(Finding(.keptMemoryFull, "\(MemoryLimits.keptWarningPercent)")) }
        if isFullWithoutEviction { findings.append(Finding(.cacheFull, "\(Self.fullWarningPercent)")) }
        if let versionsAheadUntil { findings.append(Finding(.versionsAhead, versionsAheadUntil.rfc3339.text)) }
        return findings + durableFindings
    }

    /// `CONFIG SET` changes the policy too, so the settings do not tell.
    private var isFullWithoutEviction: Bool {
        let account = directory.account
        return LoopParts.of(loop).node.live.eviction == .refuse
            && account.used > account.budget / 100 * Self.fullWarningPercent
    }

    private var isKeptNearlyFull: Bool {
        directory.account.kept > directory.account.limits.keptWarning
    }

    /// The time of the newest version, if it is far ahead. A snapshot with such versions is not loaded.
    /// A node without peers compares no versions with others.
    private var versionsAheadUntil: Timestamp? {
        let newest = directory.shards.map(\.newestVersionTime).max() ?? 0
        guard newest > (loop.now + Self.versionLeadMax).milliseconds, !LoopCache.of(loop).replicas.isAlone else {
            return nil
        }
        return Timestamp(milliseconds: min(Int64(newest), Timestamp.range.upperBound))
    }

    private var recentLoss: Finding? {
        Int(LoopParts.of(loop).node.uptimeSeconds) < Self.lossNoticeTime ? loaded.loss : nil
    }
}
