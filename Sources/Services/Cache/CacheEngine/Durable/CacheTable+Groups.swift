import Cluster
import Structures

extension CacheTable {
    func place(of group: DatabaseID) -> Int {
        guard let partition = group.partition else { preconditionFailure("database \(group.number) is no group") }
        return partitions.place(of: partition)
    }

    func size(of group: DatabaseID) -> DurableSize {
        DurableSize(keys: entries(of: group), bytes: queues.keptBytes[group.index])
    }

    mutating func reserve(keys: Int, at place: Int) {
        changePartition(place) { $0.index.reserve(keys) }
        changeCopy(place) { $0.byKeyHash.reserve(keys) }
    }

    /// Roughly the bytes of the values that the changes from `start` on will log whole. Edits of a structure are left
    /// out, since they are no longer than their commands or replies.
    func bytesToLog(from start: Int) -> Int {
        var bytes = 0
        for index in min(start, changes.count)..<changes.count where changes[index].kind == .put {
            let change = changes[index]
            let ref = ref(of: change.keyHash, at: partitions.place(of: change.partition))
            guard ref != 0 else { continue }
            let record = arena.record(ref)
            let isEdit = record.flags.hasTree && record.tree.elements.journal?.base?.keyHash == change.keyHash
            if !isEdit { bytes += footprint(ref) }
        }
        return bytes
    }

    /// Takes out about `keysMax` entries. Returns whether any are left.
    mutating func dropSome(at place: Int, keysMax: Int) -> Bool {
        var refs: [UInt32] = []
        var visits: Int = .max
        _ = copies[place].byKeyHash.collect(from: 0, into: &refs, entriesMax: keysMax, visits: &visits)
        for ref in refs {
            let record = arena.record(ref)
            takeOut(ref, key(record.key).indexHash, keyHash(record), place)
        }
        return partitions[place].index.count > 0
    }

    /// Takes only the changes of durable groups. A node without followers has no use for the others.
    package mutating func takeDurableChanges() -> ShardChanges {
        defer { keepsJournals = false }
        changes.keepDurable()
        return changes.isEmpty ? ShardChanges() : takeChanges()
    }
}

extension Version {
    static var latest: Version { Version(time: .max, node: .max) }
}
