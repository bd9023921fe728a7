import Cluster
import Host
import JobEngine
import Logging
import Raft
import Reactor
import Settings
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
        cluster.databaseZero?.review(manifestID: manifestID)
        // A server that has run alone brings a manifest whose database 0 has moved already. A node that adopted it
        // would never move its own keys. One that was renamed has set its snapshot aside, and has none.
        partitions.guardsOldKeys =
            cluster.node.live.zeroStage == .cache && partitions.settings.dataDir != nil && !keeper.isRenamed
            && cluster.registry.view.hasAnyMoved
        guard let shut = partitions.shutGates else { return }
        if !shut.contains(.finish), hasSharedJobs { cluster.enforceUpgrade() }
        // Deferred, because changing the registry sends messages to peers, and calls this again.
        if shut.contains(.fairTurns), cluster.mayOpen(.fairTurns) { open(.fairTurns) }
        // A single node that has lost its registry must not offer a way back that its files no longer allow.
        if shut.contains(.finish), partitions.isAlone,
            partitions.statuses.contains(where: { $0.copy?.provesFinish == true })
        {
            open(.finish)
        }
    }

    private func open(_ gate: UpgradeGate) {
        partitions.loop.atEndOfTurn { [id = manifestID] in
            guard let id, id == manifestID, !cluster.registry.view.isOpen(gate, manifestID: id) else { return }
            cluster.open([gate], manifestID: id, by: "upgrade") { _ in }
        }
    }

    func openGates(ofNewManifest id: UInt64, completion: @escaping () -> Void) {
        partitions.loop.run { [cluster, completion = LoopBound(completion, on: partitions.loop)] in
            await cluster.openGates(ofNewManifest: id)
            completion.value()
        }
    }

    /// Answers whether the upgrade is finished. Without `isConfirmed` it only checks that it could be.
    func finishUpgrade(isConfirmed: Bool, by author: String) async throws -> Bool {
        guard !cluster.registry.view.isOpen(.finish, manifestID: try requireManifestID()) else { return true }
        if let objectionToFinish { throw objectionToFinish }
        if let objection = try await cluster.databaseZero?.findObjection() { throw Problem(.conflict, objection) }
        // Counting the keys takes a while.
        if let objectionToFinish { throw objectionToFinish }
        let id = try requireManifestID()
        guard isConfirmed else { return false }

        partitions.logger.info("the upgrade is finished", metadata: ["by": "\(author)"])
        let outcome = await awaitCallback {
            cluster.open(UpgradeGate.allCases, manifestID: id, by: author, completion: $0)
        }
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

    /// Until the upgrade is finished, a postponement takes the place of the job's backoff, which no answer shows. So
    /// one that is shorter than the default backoff is left out, or it would use up the attempts within seconds.
    func adaptPostponements(in settlements: [Settlement], _ partition: JobPartitionID, time: Interval) async
        -> [Settlement]
    {
        guard parts?.partitions.isUpgradeFinished == false else { return settlements }
        var adapted = settlements
        let indexes = settlements.indices.filter { settlements[$0].isPostponement }
        for (index, reply) in zip(indexes, await ask(indexes.map { (.job(settlements[$0].id), partition) }, time: time))
        {
            guard case .postpone(let error, let wait) = settlements[index].outcome, case .answer(.job(let job)) = reply,
                wait <= Backoff().wait(after: job.summary.attempt)
            else { continue }
            adapted[index].outcome = .fail(error, retryIn: nil, isFinal: false)
        }
        return adapted
    }
}

extension Settlement {
    var isPostponement: Bool { if case .postpone = outcome { true } else { false } }
}

enum UpgradeHandlers {
    /// The timeout of the request, which looks at every entry of the cache.
    private static let finishTime = Interval.minutes(10)

    static let finish: APIRoute.Handler = { service, exchange, body in
        guard exchange.admitsToWholeCluster(),
            let isConfirmed = exchange.readJSON(body, { $0.required("confirm", .boolean) })
        else { return }
        let call = JobExchange(service, exchange)
        let author = exchange.authorName
        exchange.expire(after: finishTime)
        exchange.perform {
            let isFinished = try await call.jobs.finishUpgrade(isConfirmed: isConfirmed, by: author)
            if exchange.isAnswerable { call.answer { $0.member("finished", isFinished) } }
        }
    }
}
