import CacheEngine
import Cluster
import RedisCommands

/// A key as it was when a client began to watch it.
struct WatchedKey: Sendable {
    let key: [UInt8]
    /// Nil if the key was absent.
    let version: Version?
    /// If it was absent: the time of the latest version on its loop.
    let absentAt: UInt64?

    /// No real version has this bit before the year 6429.
    private static let absentBit: UInt64 = 1 << 63

    init(_ key: [UInt8], in keys: ShardKeyspace) {
        self.key = key
        version = keys.facts(of: key.span)?.version
        absentAt = version == nil ? keys.moment : nil
    }

    init(_ key: [UInt8], stamp: Version?) {
        self.key = key
        if let stamp, stamp.time & Self.absentBit != 0 {
            version = nil
            absentAt = stamp.time & ~Self.absentBit
        } else {
            version = stamp
            absentAt = nil
        }
    }

    /// The value sent between nodes. The time of an absence takes the form of a version, and so needs no other field.
    var stamp: Version? { version ?? absentAt.map { Version(time: $0 | Self.absentBit, node: 0) } }

    /// Comparing versions misses a key that was created and removed again.
    func mayHaveComeAndGone(in keys: ShardKeyspace) -> Bool {
        absentAt.map { keys.mayHaveGone(key.span, since: $0) } ?? false
    }
}

extension CommandError {
    static let tooManyWatched = CommandError(
        "ERR a client watches at most \(WatchedKeys.countMax) keys of \(WatchedKeys.bytesMax) bytes")
}
