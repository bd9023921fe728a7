import Cluster
import Host
import JobEngine
import Logging
import Raft
import Reactor
import Settings
import Web

// Opens and enforces `UpgradeGate.finish`. Runs on the first loop.
extension JobService.Parts {
    /// Nil unless this node's manifest is that of the cluster.
    private var manifestID: UInt64? {
        guard !keeper.isUnconfirmed, keeper.outrankedBy.isEmpty, let id = keeper.manifest?.id,
            id == partitions.manifest?.id
        else { return nil }
        return id
    }

    /// A node that has only run alone refuses no peer: it may be about to join a cluster of the previous release.
    private var hasSharedJobs: Bool {
        let own = partitions.own.id
        return keeper.manifest?.partitions.contains { $0.founder.id != own } == true
            || partitions.views.contains { view in
                view.members.voters.contains { $0.id != own }
                    || view.copies.contains { $0.key.id != own && $0.value.state == .open }
            }
    }

    /// Call it when the registry, the links, the manifest or the partitions have changed.
    func reviewUpgrade() {
        let registry = cluster.registry.view
        partitions.isUpgradeFinished = manifestID.map { registry.isOpen(.finish, manifestID: $0) }
        cluster.databaseZero?.review(manifestID: manifestID)
        partitions.zeroStage = cluster.node.live.zeroStage
        // A server that has run alone brings a manifest whose database 0 has moved already. A node that adopted it
        // would never move its own keys. One that was renamed has set its snapshot aside, and has none.
        partitions.guardsOldKeys = partitions.zeroStage == .cache && !keeper.isRenamed && registry.hasAnyMoved
        if partitions.isUpgradeFinished == true, hasSharedJobs { cluster.enforceUpgrade() }
    }

    func openGates(ofNewManifest id: UInt64, completion: @escaping () -> Void) {
        partitions.loop.run { [cluster, completion = LoopBound(completion, on: partitions.loop)] in
            await cluster.openGates(ofNewManifest: id)
            completion.value()
        }
    }

    /// Answers whether the upgrade is finished. Without `isConfirmed` it only checks that it could be.
    func finishUpgrade(isConfirmed: Bool, by author: String) async throws -> Bool {
        let id = try requireManifestID()
        guard !cluster.registry.view.isOpen(.finish, manifestID: id) else { return true }
        if let objectionToFinish { throw objectionToFinish }
        guard isConfirmed else { return false }

        partitions.logger.info("the upgrade is finished", metadata: ["by": "\(author)"])
        let outcome = await awaitCallback { cluster.open(.finish, manifestID: id, by: author, completion: $0) }
        // Whoever has overtaken the change has made the same one.
        if case .overtaken = outcome { return true }
        _ = try outcome.pending()
        return true
    }

    private func requireManifestID() throws(Problem) -> UInt64 {
        if let manifestID { return manifestID }
        let reply: JobReply =
            keeper.outrankedBy.isEmpty ? .notBegun(missing: keeper.missing) : .outranked(by: keeper.outrankedBy)
        throw Problem(reply) ?? Problem(.conflict, "Jobs have not begun.")
    }

    private var objectionToFinish: Problem? {
        guard partitions.zeroStage == .moved else {
            return Problem(.conflict, "This node's data is not ready for it: see tribe status.")
        }
        let (older, absent) = cluster.obstacles(to: .finish)
        let reasons = [
            older.isEmpty ? nil : "An older release still runs on \(older.phrase).",
            absent.isEmpty ? nil : "There is no link to \(absent.phrase).",
        ].compactMap(\.self)
        guard !reasons.isEmpty else { return nil }
        let remedy = "Every node of cluster.json has to be up, and to run this release."
        return Problem(.conflict, (reasons + [remedy]).joined(separator: " "))
    }
}

extension JobService {
    fileprivate func finishUpgrade(isConfirmed: Bool, by author: String) async throws -> Bool {
        guard let parts else { preconditionFailure("a request before the start") }
        return try await parts.finishUpgrade(isConfirmed: isConfirmed, by: author)
    }
}

enum UpgradeHandlers {
    static let finish: APIRoute.Handler = { service, exchange, body in
        guard exchange.admitsToWholeCluster(),
            let isConfirmed = exchange.readJSON(body, { $0.required("confirm", .boolean) })
        else { return }
        let call = JobExchange(service, exchange)
        let author = exchange.authorName
        exchange.perform {
            let isFinished = try await call.jobs.finishUpgrade(isConfirmed: isConfirmed, by: author)
            if exchange.isAnswerable { call.answer { $0.member("finished", isFinished) } }
        }
    }
}
