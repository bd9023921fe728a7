package import Cluster

/// Numbers one node's time as primary of a partition, like Kafka's leader epoch. A later one is higher.
package struct PrimaryEpoch: Hashable, Comparable, Sendable {
    package let rawValue: UInt64

    /// Lower than any real primary epoch.
    package static let none = PrimaryEpoch(rawValue: 0)
    /// A record with a higher primary epoch is refused, because it would leave no room for successors.
    package static let highest = PrimaryEpoch(rawValue: UInt64.max / 2)

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    package var next: PrimaryEpoch { PrimaryEpoch(rawValue: min(rawValue + 1, Self.highest.rawValue)) }

    package static func < (left: PrimaryEpoch, right: PrimaryEpoch) -> Bool { left.rawValue < right.rawValue }
}

/// A node's copy of a partition during one run of its process. After a restart the copy no longer counts
/// (cache rule: boot ids).
package struct CopyID: Hashable, Comparable, Sendable {
    package let node: NodeID
    package let boot: BootID

    package init(node: NodeID, boot: BootID) {
        self.node = node
        self.boot = boot
    }

    package static func < (left: CopyID, right: CopyID) -> Bool {
        left.node == right.node ? left.boot < right.boot : left.node < right.node
    }
}

/// Identifies one edit of one primary epoch's record. It includes the primary because both sides of a split may begin a
/// primary epoch with the same number.
package struct RecordVersion: Hashable, Sendable {
    package var primaryEpoch: PrimaryEpoch
    package var primary: CopyID
    package var edit: UInt32

    package init(primaryEpoch: PrimaryEpoch, primary: CopyID, edit: UInt32) {
        self.primaryEpoch = primaryEpoch
        self.primary = primary
        self.edit = edit
    }

    /// The higher primary epoch wins; then the primary that is earlier in `order`, with unlisted nodes last; then the
    /// later boot id; then the higher edit.
    func beats(_ other: RecordVersion, order: [NodeID]) -> Bool {
        if primaryEpoch != other.primaryEpoch { return primaryEpoch > other.primaryEpoch }
        if primary.node != other.primary.node {
            let index = order.firstIndex(of: primary.node) ?? order.count
            let otherIndex = order.firstIndex(of: other.primary.node) ?? order.count
            return index == otherIndex ? primary.node < other.primary.node : index < otherIndex
        }
        if primary.boot != other.primary.boot { return primary.boot > other.primary.boot }
        return edit > other.edit
    }
}

/// Names a partition's primary and its complete copies (cache rule: records). Only that primary edits the record.
package struct PartitionRecord: Hashable, Sendable {
    package var primaryEpoch: PrimaryEpoch
    /// Increases with every edit within a primary epoch. Zero is reserved for the record that a predecessor publishes
    /// in a handover. A primary that takes over by itself starts at 1, because its predecessor may have just named it
    /// under the same primary epoch.
    package var edit: UInt32
    package var primary: CopyID
    /// The copies known to hold every acknowledged write, including the primary. Sorted.
    package var complete: [CopyID]
    /// Nodes that may hold entries that this primary has never seen. Sorted. Its epoch is partial until this is empty.
    package var missed: [NodeID]
    /// The last record of the whole primary epoch that this partial one follows. Nil if this one is whole, or if no
    /// earlier whole one was known.
    package var base: RecordVersion?

    /// A record with a higher edit is refused, because it would leave too little room for further edits.
    static let editMax = UInt32.max / 2
    /// The limit for each list: `complete.count <= namesMax` and `missed.count <= namesMax`.
    package static let namesMax = 255

    package init(
        primaryEpoch: PrimaryEpoch, edit: UInt32 = 0, primary: CopyID, complete: [CopyID], missed: [NodeID] = [],
        base: RecordVersion? = nil
    ) {
        precondition(complete.contains(primary), "a primary that is no complete copy")
        self.primaryEpoch = primaryEpoch
        self.edit = edit
        self.primary = primary
        self.complete = Array(complete.sorted().prefix(Self.namesMax))
        self.missed = Array(missed.sorted().prefix(Self.namesMax))
        self.base = missed.isEmpty ? nil : base
    }

    package var isPartial: Bool { !missed.isEmpty }

    package var recordVersion: RecordVersion { RecordVersion(primaryEpoch: primaryEpoch, primary: primary, edit: edit) }

    /// The latest record of a whole primary epoch: this record if it is whole, otherwise its base.
    var foundation: RecordVersion? { isPartial ? base : recordVersion }

    /// Resolves a conflict between records (cache rule: record conflicts). The later foundation wins. With equal
    /// foundations, a whole record beats a partial one **while one of its complete copies is alive**, and loses
    /// otherwise. Then the later record version wins. This is a total order for nodes that agree on which nodes are
    /// alive.
    ///
    /// Without `base` the order would have cycles: the record of a node that slept through a whole primary epoch beats
    /// the partial one that followed, which beats the dead whole one, which beats the sleeper. A
    /// base with only the primary epoch would still have cycles: if a dead primary's last edit removed some copies, an
    /// earlier edit that lists them beats the partial one that followed the last edit. See
    /// docs/internals/replication.md.
    ///
    /// - Parameter isAlive: whether the copy's node is alive with the same boot id.
    /// - Parameter order: all roster nodes in placement order. An unlisted node comes last.
    package func beats(_ other: PartitionRecord, order: [NodeID], isAlive: (CopyID) -> Bool) -> Bool {
        if foundation != other.foundation {
            guard let mine = foundation, let theirs = other.foundation else { return foundation != nil }
            return mine.beats(theirs, order: order)
        }
        if isPartial != other.isPartial {
            let whole = isPartial ? other : self
            return whole.complete.contains(where: isAlive) != isPartial
        }
        return recordVersion.beats(other.recordVersion, order: order)
    }

    func isComplete(_ copy: CopyID) -> Bool { complete.contains(copy) }

    /// Whether both records are edits of the same primary epoch of the same primary.
    func isSamePrimaryEpoch(as other: PartitionRecord) -> Bool {
        primaryEpoch == other.primaryEpoch && primary == other.primary
    }
}
