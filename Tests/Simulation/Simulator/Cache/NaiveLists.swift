package import Cluster
package import Replication
import Structures

/// A list of numbers. Its thresholds are so low that short lists meet every path of a long one.
package struct NaiveList: ReplicaTree, Equatable {
    package var elements: [UInt64] = []

    /// A longer list is a tree, whose changes travel as edits.
    static let flatMax = 3
    /// A longer tree has to be pulled.
    static let sentMax = 6

    package init(_ elements: [UInt64] = []) { self.elements = elements }

    init(words bytes: some Collection<UInt8>) {
        let bytes = Array(bytes)
        elements = Array(repeating: 0, count: bytes.count / 8)
        for index in bytes.indices { elements[index / 8] |= UInt64(bytes[index]) &<< UInt64(index % 8 * 8) }
    }

    var isTree: Bool { elements.count > Self.flatMax }

    private var words: [UInt8] {
        (0..<8 * elements.count).map { UInt8(truncatingIfNeeded: elements[$0 / 8] &>> UInt64($0 % 8 * 8)) }
    }

    /// The last word of a value is its end, which a list does not have.
    package var whole: ReplicaEntry.Content { .put(words + NaiveReplicaStore.bytes(0)) }

    /// An edit is the number of elements to remove from the head, then the elements to append.
    package static func edit(_ key: UInt64, _ version: Version, removing count: Int, appending new: [UInt64])
        -> ReplicaEntry.Content
    {
        .edit(base: Journal.Base(keyHash: key, version: version), NaiveList([UInt64(count)] + new).words)
    }

    func edited(by bytes: [UInt8]) -> NaiveList {
        let edit = NaiveList(words: bytes).elements
        return NaiveList(Array(elements.dropFirst(Int(edit[0])) + edit.dropFirst()))
    }

    package func part(from start: Int, bytesMax: Int) -> (bytes: [UInt8], next: Int?) {
        (NaiveList([elements[start]]).words, start + 1 < elements.count ? start + 1 : nil)
    }

    package mutating func add(part: Span<UInt8>) -> Bool {
        elements += NaiveList(words: part.indices.map { part[$0] }).elements
        return true
    }
}

extension NaiveReplicaStore {
    package func list(_ key: UInt64) -> NaiveList {
        guard case .put(let bytes) = held[key]?.content else { return NaiveList() }
        return NaiveList(words: bytes.dropLast(8))
    }

    package func version(of keyHash: UInt64) -> Version? { held[keyHash]?.version }

    package func tree(of keyHash: UInt64) -> (any ReplicaTree)? {
        let list = list(keyHash)
        return list.isTree ? list : nil
    }

    package func emptyTree() -> any ReplicaTree { NaiveList() }

    package mutating func install(_ tree: any ReplicaTree, as entry: ReplicaEntry) -> Bool {
        guard var list = tree as? NaiveList, entry.version > version(of: entry.keyHash) ?? .zero else { return false }
        if case .edit(_, let bytes) = entry.content { list = list.edited(by: bytes) }
        return apply(ReplicaEntry(keyHash: entry.keyHash, version: entry.version, content: list.whole))
    }

    /// Changes a list, and returns the change as other nodes are told of it.
    ///
    /// - Parameter source: the key whose list it starts from.
    package mutating func change(
        _ key: UInt64, from source: UInt64, removing count: Int = 0, appending new: [UInt64] = [], _ version: Version
    ) -> ReplicaEntry {
        let (old, base) = (list(source), self.version(of: source))
        let list = NaiveList(Array(old.elements.dropFirst(count) + new))
        let stored =
            list.elements.isEmpty
            ? Self.delete(key, version) : ReplicaEntry(keyHash: key, version: version, content: list.whole)
        _ = apply(stored)
        guard old.isTree, list.isTree, let base else { return stored }
        let edit = NaiveList.edit(source, base, removing: count, appending: new)
        return ReplicaEntry(keyHash: key, version: version, content: edit)
    }
}
