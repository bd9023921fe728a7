import Cluster
import Host
import JobEngine
import Logging
import Raft
import Reactor
import Web

// Opens and enforces each `UpgradeGate`. Runs on the first loop.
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
        partitions.shutGates = manifestID.map { id in
            UpgradeGate.allCases.filter { !cluster.registry.view.isOpen($0, manifestID: id) }
        }
        guard let shut = partitions.shutGates else { return }
        if !shut.contains(.finish), hasSharedJobs { cluster.enforceUpgrade() }
        // Deferred, because changing the registry sends messages to peers, and calls this again.
        if shut.contains(.fairTurns), cluster.mayOpen(.fairTurns) { partitions.loop.atEndOfTurn(openFairTurns) }
    }

    private func openFairTurns() {
        guard let manifestID, !cluster.registry.view.isOpen(.fairTurns, manifestID: manifestID) else { return }
        cluster.open([.fairTurns], manifestID: manifestID, by: "upgrade") { _ in }
    }

    /// A new cluster has no release to go back to, unless one of its nodes runs that.
    func openAllowedGates(ofNewManifest id: UInt64, completion: @escaping () -> Void) {
        let gates = UpgradeGate.allCases.filter(cluster.mayOpen)
        guard !gates.isEmpty else { return completion() }
        cluster.open(gates, manifestID: id, by: "upgrade") { _ in completion() }
    }

    /// Answers whether the upgrade is finished. Without `isConfirmed` it only checks that it could be.
    func finishUpgrade(isConfirmed: Bool, by author: String, completion: @escaping (Result<Bool, Problem>) -> Void) {
        guard let manifestID else {
            let reply: JobReply =
                keeper.outrankedBy.isEmpty ? .notBegun(missing: keeper.missing) : .outranked(by: keeper.outrankedBy)
            return completion(.failure(Problem(reply) ?? Problem(.conflict, "Jobs have not begun.")))
        }
        guard !cluster.registry.view.isOpen(.finish, manifestID: manifestID) else { return completion(.success(true)) }
        if let problem = objectionToFinish { return completion(.failure(problem)) }
        guard isConfirmed else { return completion(.success(false)) }

        partitions.logger.info("the upgrade is finished", metadata: ["by": "\(author)"])
        cluster.open(UpgradeGate.allCases, manifestID: manifestID, by: author) { outcome in
            // Whoever has overtaken the change has made the same one.
            if case .overtaken = outcome { return completion(.success(true)) }
            completion(Result { () throws(Problem) in try outcome.pending() }.map { _ in true })
        }
    }

    private var objectionToFinish: Problem? {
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

enum UpgradeHandlers {
    static let finish: APIRoute.Handler = { service, exchange, body in
        guard exchange.admitsToWholeCluster(),
            let isConfirmed = exchange.readJSON(body, { $0.required("confirm", .boolean) })
        else { return }
        let call = JobExchange(service, exchange)
        let author = exchange.authorName
        let callerLoop = exchange.loop
        call.jobs.tellLater { jobs in
            guard let parts = jobs.parts else { preconditionFailure("a request before the start") }
            parts.finishUpgrade(isConfirmed: isConfirmed, by: author) { result in
                callerLoop.executeHereOrThere { answer(call, result) }
            }
        }
    }

    private static func answer(_ call: JobExchange, _ result: Result<Bool, Problem>) {
        guard call.exchange.isAnswerable else { return }
        switch result {
        case .success(let isFinished): call.answer { $0.member("finished", isFinished) }
        case .failure(let problem): call.exchange.respond(problem)
        }
    }
}
