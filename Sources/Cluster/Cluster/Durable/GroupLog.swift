package import Reactor

/// Stores the changes of durable groups on a majority of disks, and shuts out earlier primaries. The job plane
/// provides it, and sees only bytes.
package protocol GroupLog: Sendable {
    /// Calls `completion` once, later, on `loop`. Nil: refused, or no answer in `GroupRequest.time`.
    func call(
        _ group: DatabaseID, _ request: GroupRequest, on loop: EventLoop,
        completion: @escaping @Sendable (GroupAnswer?) -> Void)
}

/// A request that names an epoch is refused once another primary has claimed the group.
package enum GroupRequest: Hashable, Sendable {
    /// Begins a new epoch.
    case claim
    /// Must have the number after the last one. A repeat of the last one is answered as done.
    case append(GroupAppend)
    /// Succeeds if the log is still as the primary knows it. `last` differs after a restore.
    case check(epoch: UInt64, last: UInt64)
    /// Chunks from this number on. None: the lane ends here.
    case page(epoch: UInt64, lane: GroupLane, from: UInt64)
    /// Reads the state, for any node.
    case figures

    /// Milliseconds.
    package static let time: UInt64 = 5_000

    package var isChange: Bool {
        switch self {
        case .claim, .append: true
        case .check, .page, .figures: false
        }
    }

    /// Bytes of records that it stores.
    package var byteCount: Int {
        if case .append(let append) = self { append.base.count + append.tail.count } else { 0 }
    }
}

/// A stream of records. Chunks cut it anywhere.
package enum GroupLane: UInt8, CaseIterable, Sendable {
    /// A copy of all keys.
    case base = 0
    /// A record for each request.
    case tail = 1
}

package struct GroupAppend: Hashable, Sendable {
    package var epoch: UInt64
    package var number: UInt64
    package var base: [UInt8] = []
    package var tail: [UInt8] = []
    /// The base that began at this number is whole, so earlier chunks can go.
    package var seals: UInt64?
    package var size = GroupSize()

    package init(epoch: UInt64, number: UInt64) { (self.epoch, self.number) = (epoch, number) }
}

/// A group's keys, and the memory that they take at its primary.
package struct GroupSize: Hashable, Sendable {
    package var keys: Int
    package var bytes: Int

    package init(keys: Int = 0, bytes: Int = 0) { (self.keys, self.bytes) = (keys, bytes) }
}

/// The contents of a group are the base chunks `start...sealed`, followed by the tail from `start` on.
package struct GroupState: Hashable, Sendable {
    package var epoch: UInt64 = 0
    /// The number of the last append.
    package var last: UInt64 = 0
    package var start: UInt64 = 0
    /// Zero: the group has not moved in yet.
    package var sealed: UInt64 = 0
    package var size = GroupSize()
    /// Chunks before `start` are left. Each append deletes some.
    package var hasGarbage = false

    package init() {}
}

package struct GroupChunk: Hashable, Sendable {
    package let number: UInt64
    package let epoch: UInt64
    package let bytes: [UInt8]

    package static let bytesMax = 512 << 10

    package init(number: UInt64, epoch: UInt64, bytes: [UInt8]) {
        (self.number, self.epoch, self.bytes) = (number, epoch, bytes)
    }
}

package struct GroupAnswer: Hashable, Sendable {
    package var state: GroupState
    package var chunks: [GroupChunk]
    /// The leader's disk is too short for the groups to grow.
    package var isDiskShort = false
    /// Disks that have an append.
    package var copies = 1

    package static let chunksMax = 4_096

    package init(_ state: GroupState, chunks: [GroupChunk] = []) { (self.state, self.chunks) = (state, chunks) }
}
