/// The most partitions that a node may hold as primary and as copy: max(⌈mean⌉, ⌊1.10 × mean⌋), where the mean is its
/// share by weight. Integer arithmetic makes every machine round the same way.
///
/// A node holds a partition at most once. One whose share of all copies would exceed the number of partitions holds
/// each of them once, and the others share the rest by weight.
struct PlacementCaps {
    /// Indexed by node index.
    let primaries: [Int]
    let copies: [Int]

    /// - Parameter owners: the number per partition, including the primary. At most the number of nodes.
    init(nodes: [PlacementNode], owners: Int, partitions: Int) {
        let count = Int128(partitions)
        let weights = nodes.map { Int128($0.weight) }
        let whole = weights.reduce(0, +)
        // The total copies and total weight of the nodes that do not hold every partition.
        var held = count * Int128(owners)
        var rest = whole
        var isFull = nodes.map { _ in false }
        var settled = false
        while !settled {
            settled = true
            // Use the sums from the start of the round, so that the order of nodes does not matter.
            let roundHeld = held
            let roundRest = rest
            for index in nodes.indices where !isFull[index] && roundHeld * weights[index] >= count * roundRest {
                isFull[index] = true
                held -= count
                rest -= weights[index]
                settled = false
            }
        }
        primaries = weights.map { Self.cap(count * $0, whole) }
        copies = nodes.indices.map { index in
            let weight = weights[index]
            return isFull[index]
                ? Self.cap(count * (whole - weight), whole)
                : Self.cap(weight * (held * whole - count * rest), rest * whole)
        }
    }

    /// The cap for a mean of `sum / parts`.
    static func cap(_ sum: Int128, _ parts: Int128) -> Int {
        Int(max((sum + parts - 1) / parts, 11 * sum / (10 * parts)))
    }
}
