package import Cluster
import Reactor
import Settings

// The cluster's status. Call these from a task on the first loop.
extension NodeCluster {
    /// Builds the status from the figures of the members that answer in time.
    package func status() async -> ClusterStatus {
        await makeStatus(others: await askForFigures())
    }

    /// The same from the figures that the other members sent within the last seconds.
    ///
    /// - Parameters:
    ///   - silent: members that have just failed to answer another question, whose figures no longer count.
    ///   - mayWait: whether to wait for members that have not been asked yet, or to call them unknown.
    package func recentStatus(silent: [NodeID], mayWait: Bool) async -> ClusterStatus {
        func unknown() -> Set<NodeID> {
            peerFigures.unknown(among: otherMembers, at: loop.monotonicNow).subtracting(silent)
        }
        if mayWait, !unknown().isEmpty { return await status() }
        if peerFigures.beginAsking(otherMembers, at: loop.monotonicNow) {
            loop.run { [self] in _ = await askForFigures() }
        }

        let unasked = unknown()
        let present = Set(otherMembers.filter(\.isPresent).map(\.id)).subtracting(unasked).subtracting(silent)
        var status = await makeStatus(others: peerFigures.figures.filter { present.contains($0.key) })
        status.unasked = unasked
        return status
    }

    private var otherMembers: [Member] { view.snapshot.members.filter { $0.id != view.snapshot.own.id } }

    private func askForFigures() async -> [NodeID: NodeFigures] {
        loop.assertInLoop()
        let members = otherMembers
        let others = await node.askMembers(.figures) { NodeFigures(bytes: $0) }
        for (id, figures) in others.answers { note(version: figures.version, of: id) }
        let answers = Dictionary(uniqueKeysWithValues: others.answers)
        peerFigures.record(answers, of: members, at: loop.monotonicNow)
        return answers
    }

    private func makeStatus(others: [NodeID: NodeFigures]) async -> ClusterStatus {
        var figures = others
        figures[view.snapshot.own.id] = await NodeFigures.gather(node, on: loop)
        let exposedZones = ZoneExposure.find(
            in: view.snapshot.placement.order, jobReplicas: node.settings.jobReplicas,
            jobPartitions: node.settings.jobPartitions, seed: node.settings.placementSeed)
        return ClusterStatus(
            view: view, figures: figures, diagnostics: node.services.diagnostics,
            holders: Set(node.services.enterEach { $0.holders }.joined()), exposedZones: exposedZones,
            lastBackup: registry.view.lastBackup.map { ($0, loop.now.since($0)) })
    }
}
