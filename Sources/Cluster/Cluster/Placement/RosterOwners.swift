import HeapModule

/// Chooses the roster owners of each partition, within the caps and spread over zones. `RosterOwners+Roles.swift` then
/// picks the primary among them.
///
/// **Owners first, roles later.** A node has room for as many partitions as its two caps add up to. Capping primaries
/// and copies separately would turn away nodes that have room for the other role. With 50 nodes, that moves a third
/// more data when a node is added.
///
/// **The strongest claim goes first.** Of all pairs of a partition and a node the one with the lowest score is settled
/// first, then the next (a stable matching, as both sides rank by the same score; Gale and Shapley, 1962). A full node
/// thus gives up its weakest claims, the ones that the next node to come would most likely beat, and little moves then.
/// Partitions in a fixed order would give up strong claims for weak ones.
///
/// **When constraints conflict**, zones give way first and caps last. A node over its cap evicts entries every day,
/// while two copies in one zone matter only on the day that the zone is lost.
struct RosterOwners {
    let nodes: [PlacementNode]
    /// The number of owners per partition.
    let owners: Int
    let caps: PlacementCaps
    /// Indexed by node index, then by partition.
    let scores: [[Double]]
    /// For each partition the indexes of all nodes, strongest claim first.
    let claims: [[UInt16]]
    /// Each node's zone number. Where possible, at most `zoneMax` owners of a partition share a zone.
    private let zones: [Int]
    private let zoneMax: Int

    /// Owners of each partition, strongest claim first.
    var table: [[UInt16]]
    /// The number of partitions that each node owns.
    private var held: [Int]

    init(nodes: [PlacementNode], owners: Int, scores: [[Double]], claims: [[UInt16]]) {
        self.nodes = nodes
        self.owners = owners
        self.scores = scores
        self.claims = claims
        caps = PlacementCaps(nodes: nodes, owners: owners, partitions: claims.count)
        let zones = PlacementZones(nodes)
        self.zones = zones.numbers
        zoneMax = zones.ownersMax(of: owners)
        table = Array(repeating: [], count: claims.count)
        held = Array(repeating: 0, count: nodes.count)
        giveByClaim()
        fill()
        sortByClaim(from: 0)
    }

    /// Sorts each partition's owners from index `start` on, strongest claim first.
    mutating func sortByClaim(from start: Int) {
        for partition in table.indices {
            let sorted = table[partition][start...].sorted {
                claim(of: $0, on: partition) < claim(of: $1, on: partition)
            }
            table[partition].replaceSubrange(start..., with: sorted)
        }
    }

    /// Orders the claims of nodes to one partition, and of one node to its partitions: the strongest is the lowest.
    func claim(of node: UInt16, on partition: Int) -> (Double, UInt16, Int) {
        (scores[Int(node)][partition], node, partition)
    }

    private func hasRoom(_ node: UInt16) -> Bool {
        held[Int(node)] < caps.primaries[Int(node)] + (owners > 1 ? caps.copies[Int(node)] : 0)
    }

    /// Whether `node` may own `partition`, in place of `leaving` if that is an owner.
    private func fits(_ node: UInt16, in partition: Int, replacing leaving: UInt16? = nil, keepingZones: Bool) -> Bool {
        var inZone = 0
        for owner in table[partition] {
            if owner == node { return false }
            if owner != leaving && zones[Int(owner)] == zones[Int(node)] { inZone += 1 }
        }
        return !keepingZones || inZone < zoneMax
    }

    private mutating func give(_ partition: Int, to node: UInt16) {
        table[partition].append(node)
        held[Int(node)] += 1
    }

    // MARK: By claim

    private struct Claim: Comparable {
        let score: Double
        let partition: Int
        /// The index in the partition's `claims`.
        let index: Int

        static func < (left: Claim, right: Claim) -> Bool {
            (left.score, left.partition) < (right.score, right.partition)
        }
    }

    /// Each partition works down its list of claims. The heap picks the strongest claim overall to settle next.
    private mutating func giveByClaim() {
        func claim(_ index: Int, on partition: Int) -> Claim {
            Claim(score: scores[Int(claims[partition][index])][partition], partition: partition, index: index)
        }
        var heap = Heap(claims.indices.map { claim(0, on: $0) })
        while let next = heap.popMin() {
            let node = claims[next.partition][next.index]
            if hasRoom(node) && fits(node, in: next.partition, keepingZones: true) { give(next.partition, to: node) }
            if table[next.partition].count < owners && next.index + 1 < nodes.count {
                heap.insert(claim(next.index + 1, on: next.partition))
            }
        }
    }

    // MARK: Remaining partitions

    /// Fills partitions that still lack an owner because all suitable nodes are full. First moves other partitions to
    /// make room, then relaxes the zones, then the caps.
    private mutating func fill() {
        for keepingZones in [true, false] {
            var closed = Array(repeating: false, count: nodes.count)
            for partition in table.indices {
                while table[partition].count < owners,
                    makeRoom(for: partition, keepingZones: keepingZones, closed: &closed)
                {}
            }
        }
        for partition in table.indices {
            for node in claims[partition] where table[partition].count < owners {
                if fits(node, in: partition, keepingZones: false) { give(partition, to: node) }
            }
        }
    }

    /// How the search reached a node: `from` would hand it `partition`. `from` is nil for the partition that lacks an
    /// owner.
    private struct Step {
        let from: UInt16?
        let partition: Int
    }

    /// Gives `partition` one more owner: a node with room, or one that hands another partition to a third node, and so
    /// on. Uses the shortest such chain (an augmenting path, found breadth first), trying each node's weakest claims
    /// first. Returns false if there is no chain.
    ///
    /// - Parameter closed: nodes that a failed search has visited, which are known dead ends.
    private mutating func makeRoom(for partition: Int, keepingZones: Bool, closed: inout [Bool]) -> Bool {
        var steps: [Step?] = Array(repeating: nil, count: nodes.count)
        var queue: [UInt16] = []
        func reach(from giver: UInt16?, handing handed: Int) {
            for node in claims[handed] where steps[Int(node)] == nil && !closed[Int(node)] {
                guard fits(node, in: handed, replacing: giver, keepingZones: keepingZones) else { continue }
                steps[Int(node)] = Step(from: giver, partition: handed)
                queue.append(node)
            }
        }
        reach(from: nil, handing: partition)
        var next = 0
        while next < queue.count {
            let node = queue[next]
            next += 1
            if hasRoom(node) {
                shiftPartitions(to: node, by: steps)
                return true
            }
            for handed in weakestFirst(of: node) { reach(from: node, handing: handed) }
        }
        for node in queue { closed[Int(node)] = true }
        return false
    }

    private func weakestFirst(of node: UInt16) -> [Int] {
        table.indices.filter { table[$0].contains(node) }
            .sorted { claim(of: node, on: $0) > claim(of: node, on: $1) }
    }

    private mutating func shiftPartitions(to last: UInt16, by steps: [Step?]) {
        var taker: UInt16? = last
        while let node = taker, let step = steps[Int(node)] {
            if let giver = step.from {
                table[step.partition].removeAll { $0 == giver }
                held[Int(giver)] -= 1
            }
            give(step.partition, to: node)
            taker = step.from
        }
    }
}
