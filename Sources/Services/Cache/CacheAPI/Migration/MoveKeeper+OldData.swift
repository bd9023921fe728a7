import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import Settings

// The steps that only the move of database 0 needs (durable rule: first move). It runs by itself, and before any
// client is served.
//
// Once all nodes are linked, the old keys of databases 8 to 15 move into their logs. The mover then opens gate 14,
// unless it finds an objection. No client reaches old data, so the snapshot that the node started from stays good until
// the end. Then it is removed, because it would bring the old keys back into the HTTP cache.
extension MoveKeeper {
    static let eightToFifteen = DatabaseID.allDurable.filter { $0.volatileTwin != nil }

    func applyStageOfZero() {
        // While a node is absent, the others copy its share, and would evict to make room.
        node.cache.spareOldKeys(record.stage.hasOldKeys)
        switch record.stage {
        case .waiting:
            replication.setTermRules(.undecided)
            // Their logs do not answer yet. Without hosts, the node would count as fit to be their primary.
            serve(Self.eightToFifteen)
        case .cache:
            replication.setTermRules(.off)
            serve([])
        case .closed:
            replication.setTermRules(.off)
            serve(Self.eightToFifteen)
        case .moved:
            replication.setTermRules(.on)
            serve([.durableZero] + Self.eightToFifteen)
        }
    }

    /// An absent node may come back with an older release, and with keys that its clients have changed since.
    private var mayMigrate: Bool {
        record.stage == .cache && cluster.view.snapshot.isJoined && cluster.obstacles(to: .durableZero) == ([], [])
    }

    func openGate() async throws {
        guard let id = manifestID, mayMigrate, !snapshots.lacksOldKeys else { return }
        if served.isEmpty {
            try await KeyMover(node: node).gatherOldKeys(of: Self.eightToFifteen)
            try await write { directory throws(HostFile.Failure) in try directory.noteDurableDatabases() }
            if mayMigrate { serve(Self.eightToFifteen) }
        }

        guard isMover else { return }
        guard (try? await KeyMover(node: node).load(Self.eightToFifteen)) != nil else { throw Obstacle.databases }
        if let objection = try await findObjection() { throw Obstacle.objection(objection) }
        guard id == manifestID, mayMigrate else { return }
        _ = await cluster.record(move, manifestID: id)
    }

    /// Why the keys of database 0 cannot move, if so. Throws while a node cannot tell its room.
    private func findObjection() async throws -> String? {
        let (reports, missing) = await gatherReports()
        let awaited = missing + reports.filter { !$0.value.isPrepared }.keys
        guard awaited.isEmpty else { throw Obstacle.nodes(awaited.sorted()) }

        let mover = KeyMover(node: node)
        let bytes = try await mover.weigh(mover.findSources(of: move)[0]).bytes
        let wayBack = "or go back to the release that wrote them, and empty database 0 there if it is a cache"
        if let shortage = Self.shortage(of: bytes, in: reports.mapValues(\.room)) {
            return "the keys of Redis database 0 \(shortage): two thirds of its cache.memory, less its other "
                + "never-evicted entries. Raise cache.memory, \(wayBack)"
        }
        return Self.shortage(of: bytes, in: reports.mapValues(\.diskRoom)).map {
            "the keys of Redis database 0 \($0): half of its free disk beyond jobs.diskReserve. Free disk space, "
                + wayBack
        }
    }

    func forgetOldKeys() async throws {
        let mover = KeyMover(node: node)
        if mayHaveOldKeys { try await mover.removeKeys(of: mover.findSources(of: move)[0], through: record.closedAt) }
        mayHaveOldKeys = false
        await snapshots.discard()
    }
}
