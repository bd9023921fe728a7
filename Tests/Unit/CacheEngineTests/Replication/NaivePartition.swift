import Cluster
import Replication

/// A dictionary model of a `ReplicaStore`, in which each key has its own hash.
struct NaivePartition {
    struct Held: Equatable {
        var version: Version
        /// Nil: a tombstone.
        var content: [UInt8]?
        var expiresAt: UInt64 = 0
    }

    var held: [UInt64: Held] = [:]
    /// That all was cleared stands under zero, which no key of a test has.
    var clearedThrough: Version { held[0]?.version ?? .zero }

    mutating func apply(_ entry: ReplicaEntry, expiresAt: UInt64, valueHash: ([UInt8]) -> UInt64) -> Bool {
        let here = held[entry.keyHash]
        guard entry.version > clearedThrough else { return false }
        switch entry.content {
        case .edit, .stub: preconditionFailure("this twin holds only strings")
        case .clear:
            held = held.filter { $0.value.version > entry.version }
            held[0] = Held(version: entry.version)
            return true
        case .drop(_, leavesTombstone: false):
            guard let here, here.content != nil, here.version <= entry.version else { return false }
            held[entry.keyHash] = nil
            return true
        case .drop:
            if let here, here.version > entry.version || here.version == entry.version && here.content == nil {
                return false
            }
            held[entry.keyHash] = Held(version: entry.version)
            return true
        case .put(let content):
            if let here {
                guard here.version <= entry.version else { return false }
                if here.version == entry.version {
                    guard let old = here.content, valueHash(content) > valueHash(old) else { return false }
                }
            }
            held[entry.keyHash] = Held(version: entry.version, content: content, expiresAt: expiresAt)
            return true
        }
    }

    mutating func expire(through wall: UInt64, leavesTombstones: Bool) -> Int {
        let expired = held.filter { $0.value.expiresAt != 0 && $0.value.expiresAt <= wall }
        for (hash, entry) in expired { held[hash] = leavesTombstones ? Held(version: entry.version) : nil }
        return expired.count
    }

    mutating func forgetTombstones(through time: UInt64) {
        held = held.filter { $0.value.content != nil || $0.value.version.time > time }
    }

    func versions(in range: ClosedRange<UInt64>, countMax: Int) -> [HeldVersion] {
        held.filter { range.contains($0.key) }.sorted { $0.key < $1.key }.prefix(countMax)
            .map { HeldVersion(keyHash: $0.key, version: $0.value.version, isTombstone: $0.value.content == nil) }
    }
}
