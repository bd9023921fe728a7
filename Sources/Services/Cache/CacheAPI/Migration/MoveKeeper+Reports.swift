import CacheEngine
import Cluster
import Host
import Reactor
import Settings
import Synchronization

// What the nodes tell each other about a move.
extension MoveKeeper {
    /// - Parameter staying: the sources whose keys would not move.
    func makeReport(staying: CacheSet) async -> MoveReport {
        let cache = node.cache
        let service = CacheService.of(node)
        let sources = move.sources.filter { !staying.contains($0) }
        let moving = await node.loopSet.gather { await cache.shards[$0.index].neverEvictedBytes(of: sources) }.reduce(
            0, +)
        let free = await awaitCallback { [directory] done in
            loop.offload({ DiskSpace(at: directory.path)?.free ?? .max }, completion: done)
        }
        // A compaction writes a second copy of a database before the first goes.
        let diskRoom = (free - (await service.settings.jobs.diskReserve)) / 2
        let isLoaded = Self.eightToFifteen.allSatisfy { served.contains($0) && !service.durableReports[$0].isCold }

        let neverEvicted = max(0, cache.account.neverEvicted - moving)
        let newest = WallTime(milliseconds: cache.shards.map(\.newestVersionTime).max() ?? 0)
        return MoveReport(
            stage: record.stage, manifestID: record.manifestID, isPrepared: isLoaded && !snapshots.lacksOldKeys,
            isQuiet: isQuiet, room: max(0, cache.account.limits.neverEvictedMaxOfLarge - neverEvicted),
            diskRoom: max(0, diskRoom - node.durableBytes.load(ordering: .relaxed)), budget: cache.account.budget,
            neverEvicted: neverEvicted, time: max(loop.now, newest))
    }

    /// The reports of all nodes that answer, this one included. A node that has left the roster may still have clients.
    func gatherReports(staying: CacheSet = CacheSet()) async -> (all: [NodeID: MoveReport], missing: [NodeID]) {
        let snapshot = cluster.view.snapshot
        let nodes = snapshot.members + snapshot.departing.filter(\.isPresent)
        let others = nodes.map(\.id).filter { $0 != snapshot.own.id }.sorted()
        let answers = await loop.gather(others) { [self] id in
            await cluster.ask(id, .move, [move.rawValue, staying.bits]).flatMap(MoveReport.read)
        }
        var all = [snapshot.own.id: await makeReport(staying: staying)]
        for (id, answer) in zip(others, answers) { all[id] = answer }
        return (all, others.filter { all[$0] == nil })
    }

    func isClusterNew() async -> Bool {
        while !node.isDraining {
            let (reports, missing) = await gatherReports()
            // A node that is only slow may have old keys.
            if missing.allSatisfy({ cluster.view.snapshot.links[$0] == nil }) {
                return !reports.values.contains(where: \.stage.hasOldKeys)
            }
            await loop.sleep(for: Self.pollInterval)
        }
        return false
    }

    /// Describes the node with the least room, if `bytes` do not fit there.
    static func shortage(of bytes: Int, in rooms: [NodeID: Int]) -> String? {
        guard let (id, least) = rooms.min(by: { ($0.value, $0.key) < ($1.value, $1.key) }), bytes > least else {
            return nil
        }
        return "need \(mebibytes(bytes)), and \(id) has room for \(mebibytes(least))"
    }

    private static func mebibytes(_ bytes: Int) -> String {
        "\(NumberText.fixed(Double(bytes) / Double(1 << 20), 1)) MiB"
    }
}
