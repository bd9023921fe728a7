import Cluster
import Host
import JobEngine
import Logging
import Reactor
import Settings
import Web

/// A request to `tribe upgrade finish`.
private struct FinishRequest: Sendable {
    /// Otherwise it only checks that the upgrade could be finished.
    let isConfirmed: Bool
    /// Nil if the caller may not know that keys move.
    let caches: CacheSet?
    let author: String
}

private struct FinishAnswer: Sendable {
    let isFinished: Bool
    /// Of the caches, unless their move had begun before.
    var sizes: [DatabaseID: DurableSize] = [:]
}

// Opens `UpgradeGate.finish`. A cluster that has skipped the finish of the previous release first moves databases 1 to
// 7 (durable rule: second move). Runs on the first loop.
extension JobService.Parts {
    /// How long a finish waits for the mover to fix a plan.
    private static let planTimeMax = Interval.seconds(30)

    fileprivate func finishUpgrade(_ request: FinishRequest) async throws -> FinishAnswer {
        let id = try requireManifestID()
        guard !cluster.registry.view.hasKey(of: .finish, manifestID: id) else {
            if request.isConfirmed, let caches = request.caches { try await requireFixedPlan(with: caches) }
            return FinishAnswer(isFinished: true)
        }
        if let objectionToFinish { throw objectionToFinish }
        if let mover = cluster.moves[.oneToSeven], !cluster.registry.view.hasBegun(.oneToSeven, manifestID: id) {
            return try await finishUpgrade(request, movingBy: mover, manifestID: id)
        }

        guard request.isConfirmed else { return FinishAnswer(isFinished: false) }
        // The caches were chosen a release ago, so the operator need not name them again.
        if let caches = request.caches, caches != CacheSet() { try await requireFixedPlan(with: caches) }
        try await recordFinish(moving: nil, manifestID: id, by: request.author)
        return FinishAnswer(isFinished: true)
    }

    private func finishUpgrade(_ request: FinishRequest, movingBy mover: any MoveKeeping, manifestID id: UInt64)
        async throws -> FinishAnswer
    {
        let sizes = try await mover.weighSources()
        guard request.caches != nil || sizes.values.allSatisfy({ $0.keys == 0 }) else {
            throw Problem(
                .conflict,
                "The finish moves the keys of Redis databases 1 to 7 to disk, unless the field `caches` names them. "
                    + "Use the command of \(TribeVersion.text), which shows them.")
        }
        let caches = request.caches ?? CacheSet()
        let plan = try await mover.propose(caches: caches, sizes: sizes)
        guard request.isConfirmed else { return FinishAnswer(isFinished: false, sizes: sizes) }

        try await recordFinish(moving: plan, manifestID: id, by: request.author)
        try await requireFixedPlan(with: caches)
        return FinishAnswer(isFinished: true, sizes: sizes)
    }

    /// Another finish may have come first while this one was waiting.
    private func recordFinish(moving plan: MovePlan?, manifestID id: UInt64, by author: String) async throws {
        guard !cluster.registry.view.hasKey(of: .finish, manifestID: id) else { return }
        if let objectionToFinish { throw objectionToFinish }
        partitions.logger.info("the upgrade is finished", metadata: ["by": "\(author)"])
        let hasBegun = cluster.registry.view.hasBegun(.oneToSeven, manifestID: id)
        let outcome = await cluster.recordFinish(moving: hasBegun ? nil : plan, manifestID: id, by: author)
        // Whoever has overtaken the change has opened the gate too.
        if case .overtaken = outcome {} else { _ = try outcome.pending() }
    }

    /// Waits until a plan is fixed, and throws if that has other caches.
    private func requireFixedPlan(with caches: CacheSet) async throws {
        let deadline = partitions.loop.monotonicNow + Self.planTimeMax
        while let record = cluster.moves[.oneToSeven]?.record {
            if record.plan.isFixed || record.stage == .moved {
                guard record.plan.caches != caches else { return }
                let kept = record.plan.caches.members.map { "\($0.oldNumber)" }.joined(separator: ", ")
                let choice = kept.isEmpty ? "no database" : "database \(kept)"
                throw Problem(.conflict, "An earlier finish has kept \(choice) as a cache.")
            }
            guard partitions.loop.monotonicNow < deadline, !cluster.node.isDraining else {
                throw Problem(.deadline, "The upgrade is finished, but no keys have moved yet: see tribe status.")
            }
            await partitions.loop.sleep(for: .milliseconds(20))
        }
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
    fileprivate func finishUpgrade(_ request: FinishRequest) async throws -> FinishAnswer {
        guard let parts else { preconditionFailure("a request before the start") }
        return try await parts.finishUpgrade(request)
    }
}

enum UpgradeHandlers {
    /// Beyond the request's own time, for weighing all keys and waiting for the plan.
    private static let extraTime = Interval.minutes(2)

    static let finish: APIRoute.Handler = { service, exchange, body in
        let author = exchange.authorName
        guard exchange.admitsToWholeCluster(), let request = exchange.readJSON(body, { read(&$0, author) }) else {
            return
        }
        exchange.expireLater(by: extraTime)
        let call = JobExchange(service, exchange)
        let tokens = LoopParts.of(exchange.loop).access.tokens?.tokens ?? []
        exchange.perform {
            let answer = try await call.jobs.finishUpgrade(request)
            if exchange.isAnswerable { call.answer { write(answer, tokens, to: &$0) } }
        }
    }

    private static func read(_ fields: inout JSONFields, _ author: String) -> FinishRequest? {
        let isConfirmed = fields.required("confirm", .boolean)
        let caches = fields.optional("caches", .array(of: .integer(in: 1...7), countMax: 7)) as [Int]?
        // The command of the previous release always sends it.
        _ = fields.optional("force", .boolean)
        return isConfirmed.map {
            FinishRequest(isConfirmed: $0, caches: caches.map(CacheSet.init(oldNumbers:)), author: author)
        }
    }

    private static func write(_ answer: FinishAnswer, _ tokens: [Token], to json: inout JSONWriter) {
        json.member("finished", answer.isFinished)
        json.array("databases") { json in
            for (cache, size) in answer.sizes.sorted(by: { $0.key.index < $1.key.index }) {
                json.object { json in
                    json.member("number", cache.oldNumber.index)
                    json.member("keys", size.keys)
                    json.member("bytes", size.bytes)
                    json.member("tokens", texts: tokens.filter { $0.database == cache.oldNumber }.map(\.name).sorted())
                }
            }
        }
    }
}
