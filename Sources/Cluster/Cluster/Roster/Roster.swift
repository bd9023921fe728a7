import Reactor

/// The cluster's nodes and the number of copies per entry, as set in the operator's file.
///
/// A roster is identical, byte for byte, on every node that has adopted it. Nodes are sorted by id, and `hash` covers a
/// canonical text (`text`), which nodes also send to each other and save to disk.
package struct Roster: Hashable, Sendable {
    package let cluster: String
    /// Raised by the operator with every change.
    package let generation: Int
    /// Sorted by id. The ids are unique, and the list is never empty.
    package let nodes: [RosterNode]
    /// The total number of copies of an entry, including the primary.
    package let replicas: Int
    /// XXH3 of `text`.
    package let hash: UInt64

    package static let nodesMax = 1_000
    package static let generationMax = Int(UInt32.max)
    package static let copies = 1...5
    /// New clusters of this size keep a copy on every node, so that no read needs a hop.
    package static let fullyReplicatedCount = 3
    package static let clusterLengthMax = 64

    /// `nodes` may be in any order, but their ids must be unique.
    package init(cluster: String, generation: Int, nodes: [RosterNode], replicas: Int) {
        precondition((1...Self.nodesMax).contains(nodes.count), "a roster of \(nodes.count) nodes")
        precondition((0...Self.generationMax).contains(generation), "generation \(generation)")
        precondition(Self.copies.contains(replicas), "\(replicas) copies")
        let sorted = nodes.sorted { $0.id < $1.id }
        precondition(zip(sorted, sorted.dropFirst()).allSatisfy { $0.id < $1.id }, "an id stands twice in the roster")
        self.cluster = cluster
        self.generation = generation
        self.nodes = sorted
        self.replicas = replicas
        hash = XXH3.hash(RosterText.write(cluster, generation, sorted, replicas).span, seed: 0)
    }

    package static func == (left: Roster, right: Roster) -> Bool { left.version == right.version }

    package func hash(into hasher: inout Hasher) { hasher.combine(version) }

    package var version: RosterVersion { RosterVersion(generation: generation, hash: hash) }

    /// The canonical form in which this roster is sent and saved (`RosterText`).
    package var text: [UInt8] { RosterText.write(cluster, generation, nodes, replicas) }

    /// The index of `id` in `nodes`.
    package func index(of id: NodeID) -> Int? {
        let index = nodes.partitioningIndex { $0.id >= id }
        return index < nodes.count && nodes[index].id == id ? index : nil
    }

    package subscript(_ id: NodeID) -> RosterNode? { index(of: id).map { nodes[$0] } }
}

/// Identifies a roster in 12 bytes, for heartbeats and HELLO.
package struct RosterVersion: Hashable, Sendable {
    package let generation: Int
    package let hash: UInt64

    package init(generation: Int, hash: UInt64) {
        self.generation = generation
        self.hash = hash
    }

    /// Whether this roster replaces the other: the higher generation wins, then the lower hash. So all nodes converge
    /// on the same roster, whichever they hear of first.
    package func supersedes(_ other: RosterVersion) -> Bool {
        generation == other.generation ? hash < other.hash : generation > other.generation
    }

    /// Two operators used one generation for different contents.
    package func conflicts(with other: RosterVersion) -> Bool { generation == other.generation && hash != other.hash }
}
