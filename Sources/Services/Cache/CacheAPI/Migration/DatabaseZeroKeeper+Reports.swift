import CacheEngine
import Cluster
import Host
import Reactor
import Settings
import Synchronization

// What the nodes tell each other about database 0, and what follows from that for gate 14.
extension DatabaseZeroKeeper {
    func makeReport() async -> DatabaseZeroReport {
        let cache = node.cache
        let service = CacheService.of(node)
        let moving = await node.loopSet.gather { await cache.shards[$0.index].keptBytesOfHTTPCache }.reduce(0, +)
        let free = await awaitCallback { [directory] done in
            loop.offload({ DiskSpace(at: directory.path)?.free ?? .max }, completion: done)
        }
        // A compaction writes a second copy of a database before the first goes.
        let diskRoom = (free - (await service.settings.jobs.diskReserve)) / 2
        let isLoaded = Self.others.allSatisfy { served.contains($0) && !service.durableReports[$0].isCold }
        return DatabaseZeroReport(
            stage: record.stage, manifestID: record.manifestID, isPrepared: isLoaded && !snapshots.lacksOldKeys,
            isQuiet: isQuiet, room: max(0, cache.account.limits.keptMaxOfZero - (cache.account.kept - moving)),
            diskRoom: max(0, diskRoom - node.durableBytes.load(ordering: .relaxed)))
    }

    /// The reports of all nodes that answer, this one included. A node that has left the roster may still have clients.
    func gatherReports() async -> (all: [NodeID: DatabaseZeroReport], missing: [NodeID]) {
        let snapshot = cluster.view.snapshot
        let nodes = snapshot.members + snapshot.departing.filter(\.isPresent)
        let others = nodes.map(\.id).filter { $0 != snapshot.own.id }.sorted()
        let answers = await loop.gather(others) { [self] id in
            await cluster.ask(id, .databaseZero, []).flatMap(DatabaseZeroReport.read)
        }
        var all = [snapshot.own.id: await makeReport()]
        for (id, answer) in zip(others, answers) { all[id] = answer }
        return (all, others.filter { all[$0] == nil })
    }

    func isClusterNew() async -> Bool {
        while !node.isDraining {
            let (reports, missing) = await gatherReports()
            // A node that is only slow may have old data.
            if missing.allSatisfy({ cluster.view.snapshot.links[$0] == nil }) {
                return !reports.values.contains(where: \.stage.hasOldData)
            }
            await loop.sleep(for: Self.pollInterval)
        }
        return false
    }

    /// Why the keys of database 0 cannot move, if so. Throws while a node cannot tell its room.
    func findObjection() async throws -> String? {
        let (reports, missing) = await gatherReports()
        let awaited = missing + reports.filter { !$0.value.isPrepared }.keys
        guard awaited.isEmpty else { throw Obstacle.nodes(awaited.sorted()) }

        let bytes = try await DatabaseZeroMove(node: node).weigh()
        func shortage(of room: (DatabaseZeroReport) -> Int) -> String? {
            guard let (id, least) = reports.mapValues(room).min(by: { ($0.value, $0.key) < ($1.value, $1.key) }),
                bytes > least
            else { return nil }
            return "the keys of Redis database 0 need \(Self.mebibytes(bytes)), and \(id) has room for "
                + Self.mebibytes(least)
        }
        let wayBack = "or go back to \(TribeVersion.previous) and empty database 0 there if it is a cache"
        if let shortage = shortage(of: \.room) {
            return "\(shortage): two thirds of its cache.memory, less its other never-evicted entries. Raise "
                + "cache.memory, \(wayBack)"
        }
        return shortage(of: \.diskRoom).map {
            "\($0): half of its free disk beyond jobs.diskReserve. Free disk space, \(wayBack)"
        }
    }

    private static func mebibytes(_ bytes: Int) -> String {
        "\(NumberText.fixed(Double(bytes) / Double(1 << 20), 1)) MiB"
    }
}
