package import Reactor

/// A key of the registry with the newest change made to it.
package struct RegistryRecord: Hashable, Sendable {
    package let key: String
    /// JSON, or nil if the key was deleted or has expired. The record then stays as a tombstone, so that a node that
    /// missed the change does not bring the old value back.
    package var value: [UInt8]?
    package let version: RegistryVersion
    /// The name of the token that made the change.
    package let author: String
    package let reason: String
    /// When the value expires. Nil if it never does.
    package let until: WallTime?

    package init(
        key: String, value: [UInt8]?, version: RegistryVersion, author: String, reason: String = "",
        until: WallTime? = nil
    ) {
        self.key = key
        self.value = value
        self.version = version
        self.author = author
        self.reason = reason
        self.until = until
    }

    func hasEnded(at now: WallTime) -> Bool {
        guard let until else { return false }
        return until <= now
    }

    /// When the key of a tombstone lost its value.
    var endedAt: WallTime { max(version.wall, until ?? .zero) }

    func isOldTombstone(at now: WallTime) -> Bool { value == nil && endedAt + RegistryLimits.tombstoneAge <= now }

    /// Bytes that count against `RegistryLimits.bytes`.
    package var size: Int { key.utf8.count + (value?.count ?? 0) + author.utf8.count + reason.utf8.count }

    /// An upper bound on the record's encoded size, in bytes.
    var wireSize: Int { size + 2 + 8 + 1 + NodeID.lengthMax + 2 + 2 + 1 + 8 + 2 }
}

/// Orders the changes to a key: a hybrid clock's time (see `Version`), then the node that made the change.
package struct RegistryVersion: Hashable, Comparable, Sendable {
    package let time: UInt64
    package let node: NodeID

    package init(time: UInt64, node: NodeID) {
        self.time = time
        self.node = node
    }

    package var wall: WallTime { WallTime(hybrid: time) }

    package static func < (left: RegistryVersion, right: RegistryVersion) -> Bool {
        (left.time, left.node) < (right.time, right.node)
    }
}

package enum RegistryLimits {
    /// A later time is refused: the next version and a tombstone's expiry must fit in 64 bits.
    package static let timeMax = WallTime(milliseconds: 1 << 47)
    /// The most keys that have a value.
    package static let keys = 10_000
    /// The total size of all records.
    package static let bytes = 8 << 20
    package static let keyBytes = 512
    package static let valueBytes = 16 << 10
    /// The limit for the author's name, and separately for the reason.
    package static let textBytes = 1_024
    /// Every tombstone is kept this long. Older ones under `state/` are dropped.
    package static let tombstoneAge = Interval.days(30)
    /// The total size of the other tombstones beyond that age.
    package static let oldTombstoneBytes = 1 << 20
}
