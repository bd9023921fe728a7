import CacheEngine
import Cluster
import Host
import Reactor
import Web

// What `tribe upgrade finish` checks before it begins the move of databases 1 to 7, which cannot be undone.
extension MoveKeeper {
    /// After this time, a step that fails is not tried again.
    private static let weighingTimeMax = Interval.seconds(20)

    func weighSources() async throws -> [DatabaseID: DurableSize] {
        let deadline = loop.monotonicNow + Self.weighingTimeMax
        let mover = KeyMover(node: node) { [loop] _ in
            guard loop.monotonicNow < deadline else {
                throw Problem(.noQuorum, "Part of the cache does not answer. Try again after tribe status --wait all.")
            }
            await loop.sleep(for: Self.pollInterval)
        }
        var sizes: [DatabaseID: DurableSize] = [:]
        for source in try await mover.findSources(of: move) { sizes[source.database] = try await mover.weigh(source) }
        return sizes
    }

    func propose(caches: CacheSet, sizes: [DatabaseID: DurableSize]) async throws -> MovePlan {
        let (reports, missing) = await gatherReports(staying: caches)
        let unready = missing + reports.filter { $0.value.stage == .waiting }.keys
        guard unready.isEmpty else {
            throw Problem(.conflict, "There is no report from \(unready.sorted().phrase): see tribe status.")
        }

        var plan = MovePlan()
        plan.caches = caches
        plan.filled = CacheSet(sizes.filter { $0.value.keys > 0 }.map(\.key))

        let moving = sizes.filter { !caches.contains($0.key) }.map(\.value.bytes)
        if let objection = Self.objection(toMoving: moving, reports) { throw Problem(.conflict, objection) }
        return plan
    }

    /// - Parameter sizes: the bytes of each database that moves.
    private static func objection(toMoving sizes: [Int], _ reports: [NodeID: MoveReport]) -> String? {
        let bytes = sizes.reduce(0, +)
        let wayOut = "or keep a database as a cache with --cache, which leaves the durable one of that number empty."
        let rooms = reports.mapValues {
            max(0, MemoryLimits(budget: $0.budget).neverEvictedMax(ofDatabaseWith: sizes.max() ?? 0) - $0.neverEvicted)
        }
        if let shortage = shortage(of: bytes, in: rooms) {
            return "The keys that move \(shortage) in its memory. Raise cache.memory, \(wayOut)"
        }
        // The logs take the size of the keys once, and writes stop unless twice that is left. Even a log without keys
        // has to be written.
        return shortage(of: max(1, 3 * bytes), in: reports.mapValues { 2 * $0.diskRoom }).map {
            "On disk, the keys that move \($0) beyond jobs.diskReserve. Free disk space, \(wayOut)"
        }
    }
}
