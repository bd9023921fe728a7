/// What the loss of one zone would cost, once all copies are where they belong.
package struct ZoneExposure: Hashable, Sendable {
    package let zone: String
    /// The job partitions that would have no majority.
    package let jobPartitions: Int
    /// The cache partitions that would have no copy.
    package let cachePartitions: Int

    /// The zones whose loss would cost anything, by name. Empty unless several zones are named: an operator with one
    /// data centre knows what its loss means.
    package static func find(in cache: PlacementOrder, jobReplicas: Int, jobPartitions: Int, seed: PlacementSeed)
        -> [ZoneExposure]
    {
        let names = Set(cache.nodes.compactMap(\.zone))
        guard names.count > 1 else { return [] }

        let jobs = JobPlacement(nodes: cache.nodes, replicas: jobReplicas, partitions: jobPartitions, seed: seed)
        let zones = Dictionary(uniqueKeysWithValues: cache.nodes.map { ($0.id, $0.zone) })
        var stopped: [String: Int] = [:]
        for partition in JobPartitionID.first(jobPartitions) {
            let owners = jobs.replicas(of: partition)
            let counts = Dictionary(owners.compactMap { zones[$0] ?? nil }.map { ($0, 1) }, uniquingKeysWith: +)
            for (zone, count) in counts where 2 * count >= owners.count { stopped[zone, default: 0] += 1 }
        }

        var emptied: [String: Int] = [:]
        for partition in PartitionID.all {
            let owners = cache.rosterOwnerIndexes(of: partition).map { cache.nodes[Int($0)].zone }
            if let zone = owners[0], owners.allSatisfy({ $0 == zone }) { emptied[zone, default: 0] += 1 }
        }

        return Set(stopped.keys).union(emptied.keys).sorted().map {
            ZoneExposure(zone: $0, jobPartitions: stopped[$0] ?? 0, cachePartitions: emptied[$0] ?? 0)
        }
    }
}
