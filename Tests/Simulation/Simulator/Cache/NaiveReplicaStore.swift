package import Cluster
package import Reactor
package import Replication
import Structures
import TestSupport

/// A partition as a dictionary, in which one key has one hash. The value is a number, with an end (0: none).
package struct NaiveReplicaStore: ReplicaStore {
    package private(set) var held: [UInt64: ReplicaEntry] = [:]
    package var pressure: UInt8 = 0
    package var hiddenThrough: Version?
    package private(set) var newestTime: UInt64 = 0

    package private(set) var digests: [UInt64] = Array(repeating: 0, count: Self.bucketCount)
    package private(set) var digestRoot: UInt64 = 0
    package private(set) var tombstoneCount = 0
    /// Entries that end by themselves.
    private var endingCount = 0

    package init() {}

    package static func put(_ key: UInt64, _ value: UInt64, _ version: Version, expires: WallTime = 0) -> ReplicaEntry {
        ReplicaEntry(keyHash: key, version: version, content: .put(bytes(value) + bytes(expires.milliseconds)))
    }

    package static func delete(_ key: UInt64, _ version: Version) -> ReplicaEntry {
        ReplicaEntry(keyHash: key, version: version, content: .drop(.deleted, leavesTombstone: true))
    }

    package static func bytes(_ number: UInt64) -> [UInt8] {
        (0..<8).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
    }

    package static func number(_ bytes: some Sequence<UInt8>) -> UInt64 {
        bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }

    package func value(_ key: UInt64) -> UInt64? {
        guard case .put(let bytes) = held[key]?.content else { return nil }
        return Self.number(bytes.prefix(8))
    }

    /// The version for a change of these keys, as `ShardContents` stamps it.
    func lift(_ stamp: Version, over keys: [UInt64]) -> Version {
        let time = (keys.compactMap { held[$0]?.version } + [clearedThrough, hiddenThrough ?? .zero]).max()!.time
        return stamp.time > time ? stamp : Version(time: time + 1, node: stamp.node)
    }

    /// Zero if it does not end.
    package static func end(of entry: ReplicaEntry) -> WallTime {
        guard case .put(let bytes) = entry.content else { return 0 }
        return WallTime(milliseconds: number(bytes.suffix(8)))
    }

    private static func isTombstone(_ entry: ReplicaEntry) -> Bool {
        if case .put = entry.content { false } else { true }
    }

    // MARK: Digests

    private static func word(_ entry: ReplicaEntry) -> UInt64 {
        var random = entry.keyHash ^ entry.version.time &* 0x9E37_79B9_7F4A_7C15 &+ UInt64(entry.version.node)
        if isTombstone(entry) { random = ~random }
        random = (random ^ random >> 30) &* 0xBF58_476D_1CE4_E5B9
        return (random ^ random >> 27) &* 0x94D0_49BB_1331_11EB
    }

    package func digest(of bucket: Int) -> UInt64 { digests[bucket] }

    /// The one way in which what is held changes.
    private mutating func set(_ key: UInt64, _ entry: ReplicaEntry?) {
        newestTime = max(newestTime, entry?.version.time ?? 0)
        let before = entry.map { held.updateValue($0, forKey: key) } ?? held.removeValue(forKey: key)
        for (entry, sign) in [(before, -1), (entry, 1)] {
            guard let entry else { continue }
            let word = Self.word(entry)
            digestRoot ^= word
            digests[Int(key >> 56)] ^= word
            if Self.isTombstone(entry) { tombstoneCount += sign }
            if Self.end(of: entry) > 0 { endingCount += sign }
        }
    }

    // MARK: ReplicaStore

    package func versions(in range: ClosedRange<UInt64>, countMax: Int) -> [HeldVersion] {
        held.values.filter { range.contains($0.keyHash) }.sorted { $0.keyHash < $1.keyHash }.prefix(countMax)
            .map { HeldVersion(keyHash: $0.keyHash, version: $0.version, isTombstone: Self.isTombstone($0)) }
    }

    package func entries(of keyHashes: [UInt64], bytesMax: Int) -> [ReplicaEntry] {
        keyHashes.compactMap { held[$0] }.prefix(max(1, bytesMax / 40)).map { entry in
            guard case .put(let bytes) = entry.content, bytes.count > 8 * NaiveList.sentMax + 8 else { return entry }
            return ReplicaEntry(keyHash: entry.keyHash, version: entry.version, content: .stub)
        }
    }

    /// That all was cleared lies under zero. Who clears has no key there.
    package var clearedThrough: Version {
        if let entry = held[0], case .clear = entry.content { entry.version } else { .zero }
    }

    package mutating func apply(_ entry: ReplicaEntry) -> Bool {
        guard entry.version > clearedThrough else { return false }
        if case .clear = entry.content {
            for (key, other) in held where other.version <= entry.version { set(key, nil) }
            set(0, entry)
            return true
        }
        let here = held[entry.keyHash]
        if case .stub = entry.content { return false }
        if case .edit(let base, _) = entry.content {
            return base.keyHash == entry.keyHash && here?.version == base.version
                && install(list(base.keyHash), as: entry)
        }
        if case .drop(_, leavesTombstone: false) = entry.content {
            guard let here, !Self.isTombstone(here), here.version <= entry.version else { return false }
            set(entry.keyHash, nil)
            return true
        }
        guard here.map({ isNewer(entry, than: $0) }) ?? true else { return false }
        set(entry.keyHash, entry)
        return true
    }

    private func isNewer(_ entry: ReplicaEntry, than here: ReplicaEntry) -> Bool {
        guard entry.version == here.version else { return entry.version > here.version }
        switch (entry.content, here.content) {
        case (.put(let value), .put(let other)): return Self.number(value) > Self.number(other)
        case (.drop, .put): return true
        case (_, .drop), (.clear, _), (_, .clear), (.edit, _), (.stub, _), (_, .edit), (_, .stub): return false
        }
    }

    package mutating func expire(through wall: WallTime, leavesTombstones: Bool) -> Int {
        let drops = drops(through: wall, leavesTombstones: leavesTombstones)
        for drop in drops { _ = apply(drop) }
        return drops.count
    }

    /// Returns a drop for each entry that has expired by `wall`.
    package func drops(through wall: WallTime, leavesTombstones: Bool) -> [ReplicaEntry] {
        guard endingCount > 0 else { return [] }
        return held.values.filter { entry in
            let end = Self.end(of: entry)
            return end > 0 && end <= wall
        }.sorted { $0.keyHash < $1.keyHash }.map { entry in
            ReplicaEntry(
                keyHash: entry.keyHash, version: entry.version,
                content: .drop(.expired, leavesTombstone: leavesTombstones))
        }
    }

    package mutating func forgetTombstones(through time: UInt64) {
        guard tombstoneCount > 0 else { return }
        for entry in held.values where Self.isTombstone(entry) && entry.version.time <= time { set(entry.keyHash, nil) }
    }

    package mutating func dropAll() {
        let pressure = pressure
        self = NaiveReplicaStore()
        self.pressure = pressure
    }

    package var entryCount: Int { held.count - tombstoneCount }
}
