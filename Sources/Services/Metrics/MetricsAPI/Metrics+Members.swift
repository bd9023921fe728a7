import Cluster
package import Host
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
        let documents = await MemberDocuments.fetch(.init(kind: .report, argument: [parts.rawValue]), cluster.node)
        let own = await reporting.value
        let others = Dictionary(uniqueKeysWithValues: documents.answers).compactMapValues {
            try? NodeReport(reading: $0)
        }
        var figures = ClusterFigures(of: cluster.view.snapshot, own: own, others: others, now: loop.now)
        adoptMerged(figures.series)
        figures.alerts = AlertDocument.unsilenced(in: LoopParts.of(loop).registry.view)
        figures.jobPartitions = cluster.node.settings.jobPartitions
        return figures
    }

    /// Asks all members for their status and their metrics at once.
    package func survey() async -> (status: ClusterStatus, concerns: [Concern]) {
        let (status, _, concerns) = await surveyWithFigures()
        return (status, concerns)
    }

    func surveyWithFigures() async -> (status: ClusterStatus, figures: ClusterFigures, concerns: [Concern]) {
        // Members answer a request without parts from a report that is up to a second old.
        let gathering = Task(executorPreference: loop) { await self.figures(.users) }
        let status = await cluster.status()
        let figures = await gathering.value
        return (status, figures, ConcernList.merge(status, Health(figures), isFresh: true))
    }

    /// Each member's answer to `request`, this node's first, and the members that did not answer in time.
    func documents(_ request: MemberDocuments.Request) async -> (documents: [[UInt8]], missing: [NodeID]) {
        let others = await MemberDocuments.fetch(request, cluster.node)
        return ([await make(request) ?? []] + others.answers.map(\.answer), others.missing)
    }

    private var cluster: NodeCluster { LoopParts.of(loop).nodeCluster }
}
