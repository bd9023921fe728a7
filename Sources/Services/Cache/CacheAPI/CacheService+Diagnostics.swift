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

    package var diagnostics: [Diagnostic] {
        var diagnostics: [Diagnostic] = []
        if directory.account.neverEvicted > 0, begin.dataDirectory == nil, !settings.isDevelopment {
            diagnostics.append(Diagnostic(.keptUnsaved))
        }
        if let recentLoss { diagnostics.append(recentLoss) }
        if case let count = replication.orphanCount, count > 0 {
            diagnostics.append(Diagnostic(.copiesAway, "\(count)"))
        }
        if replication.refusingCount > 0 { diagnostics.append(Diagnostic(.cacheInMinority)) }
        if isNeverEvictedNearlyFull {
            diagnostics.append(Diagnostic(.keptMemoryFull, "\(MemoryLimits.neverEvictedWarningPercent)"))
        }
        if isFullWithoutEviction { diagnostics.append(Diagnostic(.cacheFull, "\(Self.fullWarningPercent)")) }
        if let versionsAheadUntil { diagnostics.append(Diagnostic(.versionsAhead, versionsAheadUntil.rfc3339.text)) }
        return diagnostics + durableDiagnostics
    }

    /// `CONFIG SET` changes the policy too, so the settings do not tell.
    private var isFullWithoutEviction: Bool {
        let account = directory.account
        return LoopParts.of(loop).node.live.eviction == .refuse
            && account.used > account.budget / 100 * Self.fullWarningPercent
    }

    private var isNeverEvictedNearlyFull: Bool {
        directory.account.neverEvicted > directory.account.limits.neverEvictedWarning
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

    private var recentLoss: Diagnostic? {
        Int(LoopParts.of(loop).node.uptimeSeconds) < Self.lossNoticeTime ? loaded.loss : nil
    }
}
