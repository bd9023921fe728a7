import Cluster
import Host
import JobEngine
import Logging
import Raft
import Reactor

// Keeps a copy of a data directory from calling the application (job rule: clone check). `CloneCheck` decides.
extension JobService {
    /// Call it after each reconciliation of the partitions.
    func reconcileDirectory() {
        guard let parts, case let held = parts.partitions, held.cloneCheck.standing != .own else { return }
        let peers = held.listed.filter { $0 != held.own.id }.map { held.reports[$0]?.notes.directory }
        let isKnown = held.statuses.allSatisfy { $0.isLeader && $0.copy?.hasCaughtUp != false }
        let hasAutomation = held.statuses.contains { $0.copy?.automation.hasPushesOrSchedules == true }
        let verdict = held.cloneCheck.reconcile(
            peers: peers, isMarked: held.copyMark != nil, hasAutomation: hasAutomation || isKnown ? hasAutomation : nil)

        switch verdict {
        case nil: break
        case .accept: acceptDirectory()
        case .markCluster:
            begin.logger.warning(
                "the data directory was copied or has a new address: pushes and schedules wait for tribe jobs resume")
            parts.cluster.registry.change(RegistryView.copiedKey, to: Array("true".utf8), by: "start") { [self] in
                // Without a stored mark, this node goes on holding back by itself, also after a restart.
                if case .done = $0 { acceptDirectory() }
            }
        }
    }

    func acceptDirectory() {
        guard let held = parts?.partitions, held.cloneCheck.standing == .copied else { return }
        held.cloneCheck.accept()
        if let directory = begin.dataDirectory { loop.offload(directory.acceptPlace) {} }
    }
}

extension CloneCheck {
    init(_ directory: DataDirectory?) {
        guard let directory, directory.formerBoot != nil else {
            self.init(.unsure)
            return
        }
        self.init(directory.isCopy ? .copied : .own, hadPeers: directory.hadPeers)
    }
}
