import Cluster
import Host
import Reactor
import Settings

// Questions to all members, this node among them.
extension Metrics {
    /// Asks all members at once, and returns when all have answered or `ClusterFigures.answerTime` is over.
    ///
    /// `parts`: without `.series` there are no metrics of single routes, operations and names; without `.users` there
    /// is no number of active users.
    func figures(_ parts: NodeReport.Parts = .everything) async -> ClusterFigures {
        let reporting = Task(executorPreference: loop) { await self.report(parts) }
        let documents = await fetch(.init(kind: .report, argument: [parts.rawValue]))
        let own = await reporting.value
        let others = documents.compactMapValues { try? NodeReport(reading: $0) }
        var figures = ClusterFigures(of: cluster.view.snapshot, own: own, others: others)
        figures.alerts = AlertDocument.unsilenced(in: LoopParts.of(loop).registry.view)
        figures.jobPartitions = cluster.node.settings.jobPartitions
        return figures
    }

    /// Each member's answer to `request`, this node's first, and the members that did not answer in time.
    func documents(_ request: MemberDocuments.Request) async -> (documents: [[UInt8]], missing: [NodeID]) {
        let others = await fetch(request)
        let snapshot = cluster.view.snapshot
        let missing = snapshot.members.map(\.id).filter { $0 != snapshot.own.id && others[$0] == nil }
        let own = await make(request) ?? []
        return ([own] + others.sorted { $0.key < $1.key }.map(\.value), missing)
    }

    private func fetch(_ request: MemberDocuments.Request) async -> [NodeID: [UInt8]] {
        await withCheckedContinuation { waiter in
            MemberDocuments(cluster: cluster).fetch(request, time: ClusterFigures.answerTime) {
                waiter.resume(returning: $0)
            }
        }
    }

    private var cluster: NodeCluster { LoopParts.of(loop).nodeCluster }
}
