package import Reactor

/// Identifies a node's data directory. It is random and stored there, so a wiped node gets a new one.
package struct NodeUID: Hashable, Comparable, Sendable {
    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    package static func < (left: NodeUID, right: NodeUID) -> Bool {
        (left.high, left.low) < (right.high, right.low)
    }
}

/// Identifies one start of a node's process. Later starts with the same data directory have larger numbers. The upper
/// 48 bits are milliseconds since 1970 and the rest is random, but the number always exceeds the last one saved in the
/// directory.
package struct BootID: Hashable, Comparable, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    package init(wall: WallTime, after last: BootID?, using random: inout some RandomNumberGenerator) {
        let drawn = wall.hybrid | UInt64(UInt16.random(in: 0...UInt16.max, using: &random))
        rawValue = max(drawn, last.map { $0.rawValue + 1 } ?? 0)
    }

    package static func < (left: BootID, right: BootID) -> Bool { left.rawValue < right.rawValue }
}

/// A node's identity, as sent in HELLO.
package struct PeerIdentity: Hashable, Sendable {
    package let id: NodeID
    package let uid: NodeUID
    package let boot: BootID

    package init(id: NodeID, uid: NodeUID, boot: BootID) {
        self.id = id
        self.uid = uid
        self.boot = boot
    }
}
