import Cluster
package import Host
import JobEngine
import Raft

// The job partitions in `tribe status`.
extension JobService {
    package var diagnostics: [Diagnostic] {
        guard let held = parts?.partitions else { return [] }
        var diagnostics = Self.diagnostics(in: held.views)
        if let suspicion = held.suspicion {
            diagnostics.append(Diagnostic(.soleVoterDoubted, JobNotices.staleDiskSuspected(suspicion)))
        }
        if case let peers = held.awaitedPeers, !peers.isEmpty {
            diagnostics.append(Diagnostic(.jobsAwaitPeer, JobNotices.awaiting(peers)))
        }
        let unlisted = held.views.flatMap { view -> [NodeID] in
            if case .blocked(let outage) = view.route { held.unlisted(in: outage) } else { [] }
        }
        if !unlisted.isEmpty { diagnostics.append(Diagnostic(.jobsAwaitUnlisted, Set(unlisted).sorted().phrase)) }
        for (node, report) in held.reports.sorted(by: { $0.key < $1.key }) {
            diagnostics += Self.notices(in: report).map { Diagnostic(.jobNotice, node.text, $0) }
        }
        for node in Set(held.views.compactMap(\.outgrown?.id)).sorted() {
            diagnostics.append(Diagnostic(.jobNotice, node.text, JobNotices.outgrown))
        }

        if held.awaitsRestore { diagnostics.append(Diagnostic(.restoreAwaited)) }
        // A finish that still moves keys has a notice of its own.
        if held.isUpgradeFinished == false, held.zeroStage == .moved, parts?.cluster.node.live.sevenStage != .closed {
            diagnostics.append(Diagnostic(.upgradeUnfinished))
        }
        let redoLogs = held.statuses.compactMap { $0.copy?.redoLogWarning }
        if let example = redoLogs.first {
            diagnostics.append(Diagnostic(.redoFilesFailing, "\(redoLogs.count)", example))
        }
        return diagnostics
    }

    private static func diagnostics(in views: [JobPartitionView]) -> [Diagnostic] {
        func subject(_ count: Int, _ one: String, _ many: String) -> String {
            count == 1 ? "1 job partition \(one)" : "\(count) job partitions \(many)"
        }

        var diagnostics: [Diagnostic] = []
        if case let count = views.count(where: { $0.state == .noQuorum }), count > 0 {
            diagnostics.append(
                Diagnostic(.jobsWithoutMajority, subject(count, "has", "have"), count == 1 ? "its" : "their"))
        }
        if case let count = views.count(where: { $0.state == .atRisk }), count > 0 {
            diagnostics.append(Diagnostic(.jobsAtRisk, subject(count, "has", "have")))
        }
        if case let count = views.count(where: { $0.state == .ok && $0.isMoving }), count > 0 {
            diagnostics.append(
                Diagnostic(.jobsMoving, subject(count, "is", "are"), count == 1 ? "it belongs" : "they belong"))
        }
        return diagnostics
    }

    /// Lists one node's problems. Its copies usually share the same problem, so only the first copy's is shown.
    private static func notices(in report: JobReport) -> [String] {
        let troubles = report.copies.sorted { $0.key < $1.key }.compactMap(\.value.trouble)
        let more = troubles.count > 1 ? " (\(troubles.count) job partitions; see tribe partitions)" : ""
        return troubles.prefix(1).map { $0 + more } + report.notes.notices
    }
}
