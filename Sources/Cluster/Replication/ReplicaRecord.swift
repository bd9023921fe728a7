package import Cluster
package import Reactor
package import Structures

/// The key that a write changed. One word is enough, because most writes change a single key.
package struct TouchedKey: RawRepresentable, Hashable, Sendable {
    /// The hash of the key.
    package let rawValue: UInt64

    package static let none = Self(rawValue: 0)
    /// The write changed several keys, or its keys are unknown.
    package static let several = Self(rawValue: .max)

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// - Parameter entries: all entries that the write produced.
    package init(_ entries: [ReplicaEntry]) {
        switch entries.count {
        case 0: self = .none
        case 1 where entries[0].keyHash != 0: self.init(rawValue: entries[0].keyHash)
        default: self = .several
        }
    }
}

/// The remembered outcome of a write, with which a retry is answered (cache rule: retries).
package struct CachedReply: Hashable, Sendable {
    package let id: WriteID
    /// By the clock of the primary that executed it.
    package let executedAt: WallTime
    /// The answer, as the layer above encodes it.
    package let outcome: [UInt8]
    package let touched: TouchedKey

    package static let outcomeBytesMax = 1 << 10
    /// The limit for a change of a structure, because a popped element exists nowhere else (cache rule: retries).
    package static let longOutcomeBytesMax = 1 << 20

    /// The encoded size, not counting the four extra length bytes of a long outcome.
    var byteCount: Int { 34 + outcome.count }

    package init(id: WriteID, executedAt: WallTime, outcome: [UInt8], touched: TouchedKey = .several) {
        precondition(outcome.count <= Self.longOutcomeBytesMax, "an outcome of \(outcome.count) bytes")
        self.id = id
        self.executedAt = executedAt
        self.outcome = outcome
        self.touched = touched
    }
}

/// An entry of a partition, or its removal, as it travels between copies. A copy applies it only if it is newer than
/// the version held, so it may arrive twice and in any order (cache rule: versions).
package struct ReplicaEntry: Hashable, Sendable {
    /// XXH3 of the key under the cluster's seed. Zero for a `clear`.
    package let keyHash: UInt64
    package let version: Version
    package let content: Content

    package enum Content: Hashable, Sendable {
        /// The key, value and metadata, as the store encodes them. This layer does not look inside.
        case put([UInt8])
        /// The entry was removed. With `leavesTombstone`, a tombstone keeps older versions from coming back
        /// (cache rule: tombstones).
        case drop(DropReason, leavesTombstone: Bool)
        /// The partition was cleared: every entry and tombstone up to this version is void. Only the latest clear is
        /// kept, and it is forgotten like a tombstone (cache rule: tombstones).
        case clear
        /// The changes to a tree since `base`, as the store encodes them (cache rule: tree edits).
        indirect case edit(base: Journal.Base, [UInt8])
        /// A tree that has to be pulled (cache rule: tree pulls).
        case stub
    }

    /// An entry that voids everything up to `version`.
    package static func clear(through version: Version) -> ReplicaEntry {
        ReplicaEntry(keyHash: 0, version: version, content: .clear)
    }

    package init(keyHash: UInt64, version: Version, content: Content) {
        self.keyHash = keyHash
        self.version = version
        self.content = content
    }

    /// Whether applying it leaves a tombstone.
    var leavesTombstone: Bool {
        switch content {
        case .put, .edit, .stub, .drop(_, leavesTombstone: false): false
        case .drop, .clear: true
        }
    }

    /// Whether a command made this change, as opposed to expiry, eviction or invalidation.
    package var isWritten: Bool {
        switch content {
        case .put, .edit, .stub, .drop(.deleted, _), .clear: true
        case .drop: false
        }
    }

    /// Whether it can be applied only with a tree that it does not carry.
    var needsTree: Bool {
        switch content {
        case .edit, .stub: true
        case .put, .drop, .clear: false
        }
    }

    /// The encoded size.
    package var byteCount: Int {
        switch content {
        case .put(let bytes): 23 + bytes.count
        case .drop: 21
        case .clear, .stub: 19
        case .edit(_, let bytes): 41 + bytes.count
        }
    }
}

/// Why an entry was removed.
package enum DropReason: UInt8, CaseIterable, Sendable {
    case deleted = 0
    case expired = 1
    /// Only a primary evicts (cache rule: eviction).
    case evicted = 2
    /// One of its tags was invalidated.
    case invalidated = 3
}

/// The changes of one request, which a copy applies atomically: EXEC and MSET on one primary (cache rule: retries).
package struct ReplicaRecord: Hashable, Sendable {
    package let entries: [ReplicaEntry]
    /// Nil if no request caused the changes, or if its outcome need not be remembered.
    package let cachedReply: CachedReply?

    package static let entriesMax = 1 << 12

    package init(entries: [ReplicaEntry], cachedReply: CachedReply? = nil) {
        precondition(entries.count <= Self.entriesMax, "a record of \(entries.count) entries")
        self.entries = entries
        self.cachedReply = cachedReply
    }

    /// Bytes of entries in one record, well below the limit for a message. A single entry may be longer.
    package static let bytesMax = 16 << 20

    /// Splits entries, in order, into as few pieces as possible that each fit one record.
    package static func pieces(of entries: [ReplicaEntry]) -> [[ReplicaEntry]] {
        entries.chunks(countMax: entriesMax, bytesMax: bytesMax) { $0.byteCount }
    }

    /// The encoded size.
    var byteCount: Int { entries.reduce(3 + (cachedReply?.byteCount ?? 0)) { $0 + $1.byteCount } }
}

/// The version that a copy holds of a key. `isTombstone` says that it is a tombstone.
package struct HeldVersion: Hashable, Sendable {
    package let keyHash: UInt64
    package let version: Version
    package let isTombstone: Bool

    package init(keyHash: UInt64, version: Version, isTombstone: Bool) {
        self.keyHash = keyHash
        self.version = version
        self.isTombstone = isTombstone
    }
}

extension CachedReply {
    /// The outcome of nearly every SET, which is shared to save an allocation.
    static let okOutcome: [UInt8] = [0, 0]
}
