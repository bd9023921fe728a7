import Reactor

/// One of the partitions of the job plane (`jobPartitions`), fixed in number for the life of a cluster.
package struct JobPartitionID: Hashable, Comparable, Sendable {
    package static let countMax = 256
    package static let count = 16

    package let rawValue: UInt16

    package init(rawValue: UInt16) {
        precondition(rawValue < Self.countMax, "job partition \(rawValue)")
        self.rawValue = rawValue
    }

    package static var all: [JobPartitionID] { first(count) }

    /// All partitions of a cluster that has `count` of them.
    package static func first(_ count: Int) -> [JobPartitionID] {
        (0..<UInt16(count)).map(JobPartitionID.init(rawValue:))
    }

    /// The partition that holds a queue's jobs, in a cluster of `count` partitions.
    package init(of queue: String, count: Int) {
        self.init(rawValue: UInt16(XXH3.hash(queue.utf8.span, seed: 0) % UInt64(count)))
    }

    package static func < (left: JobPartitionID, right: JobPartitionID) -> Bool { left.rawValue < right.rawValue }
}

/// Chooses the roster nodes for each job partition's replicas. Like the cache, it uses rendezvous hashing and spreads
/// replicas over zones where possible. It has no caps, because there are too few partitions to balance. It only
/// proposes members: the Raft group's own log decides which nodes vote.
package struct JobPlacement: Equatable, Sendable {
    /// For each partition, the node with the strongest claim first.
    private let table: [[NodeID]]

    /// - Parameters:
    ///   - nodes: 1 to 1,000, in any order, each id once.
    ///   - replicas: at least 1.
    ///   - partitions: 1 to 256.
    ///   - seed: the cluster's seed. Jobs use `XXH3("jobs", seed)`, so that they are placed independently of the cache.
    package init(nodes: [PlacementNode], replicas: Int, partitions: Int = 16, seed: PlacementSeed) {
        precondition(!nodes.isEmpty && replicas >= 1, "\(replicas) replicas on \(nodes.count) nodes")
        let sorted = nodes.sorted { $0.id < $1.id }
        let seed = PlacementSeed(rawValue: XXH3.hash("jobs".utf8.span, seed: seed.rawValue))
        var powerOfTwo = 1
        while powerOfTwo < partitions { powerOfTwo *= 2 }
        let scores = sorted.map {
            Array(RendezvousScores.scores(of: $0, count: powerOfTwo, seed: seed).prefix(partitions))
        }
        let zones = PlacementZones(sorted)
        let count = min(replicas, sorted.count)
        table = RendezvousScores.claims(by: scores).map { claims in
            var chosen: [UInt16] = []
            for zoneMax in [zones.ownersMax(of: count), count] {
                for node in claims where chosen.count < count && !chosen.contains(node) {
                    let zone = zones.numbers[Int(node)]
                    if chosen.count(where: { zones.numbers[Int($0)] == zone }) < zoneMax { chosen.append(node) }
                }
            }
            return chosen.map { sorted[Int($0)].id }
        }
    }

    package func replicas(of partition: JobPartitionID) -> [NodeID] { table[Int(partition.rawValue)] }
}
