package import Reactor

/// Stores the changes of durable databases on a majority of disks, and shuts out earlier primaries. The job plane
/// provides it, and sees only bytes.
package protocol DurableLog: Sendable {
    /// Calls `completion` once, asynchronously, on `loop`.
    func call(
        _ database: DatabaseID, _ request: DurableLogRequest, on loop: EventLoop,
        completion: @escaping @Sendable (DurableLogReply) -> Void)

    /// The bytes of disk that one database's tail should take at most, so that a short disk keeps room for its keys.
    var tailRoom: Int { get }
}

package enum DurableLogReply: Hashable, Sendable {
    case answer(DurableLogAnswer)
    /// The log has turned the request down, or most of its copies are unreachable or broken.
    case refused
    /// No answer came within `DurableLogRequest.time`, or the disk hangs. The request may still take effect, and
    /// repeating it will tell.
    case timedOut

    package var answer: DurableLogAnswer? { if case .answer(let answer) = self { answer } else { nil } }
}

/// A request that names an epoch is refused once another primary has claimed the database.
package enum DurableLogRequest: Hashable, Sendable {
    /// Begins a new epoch.
    case claim
    /// Its number must follow that of the last append. A repeat of the last append is reported as successful.
    case append(DurableAppend)
    /// Succeeds if the log is still as the primary knows it. `last` differs after a restore. It has two values while
    /// an append is in flight, which the previous release cannot read.
    case check(epoch: UInt64, last: ClosedRange<UInt64>)
    /// Reads chunks from this number on. An empty answer means the end of the lane.
    case page(epoch: UInt64, lane: DurableLane, from: UInt64)
    /// Reads the state, for any node.
    case figures

    /// The request timeout.
    package static let time = Interval.seconds(5)

    package var isChange: Bool {
        switch self {
        case .claim, .append: true
        case .check, .page, .figures: false
        }
    }

    package var isCheck: Bool { if case .check = self { true } else { false } }

    /// Whether only a node of this release can read it.
    package var needsLatestProtocol: Bool {
        if case .check(_, let last) = self { last.lowerBound < last.upperBound } else { false }
    }

    /// Whether it is a check that a log in this state passes.
    package func passes(in state: DurableLogState) -> Bool {
        if case .check(state.epoch, let last) = self { last.contains(state.last) } else { false }
    }

    /// The number of record bytes that the request stores.
    package var byteCount: Int {
        if case .append(let append) = self { append.base.count + append.tail.count } else { 0 }
    }
}

/// A stream of records. A chunk may end in the middle of a record.
package enum DurableLane: UInt8, CaseIterable, Sendable {
    /// A copy of all keys.
    case base = 0
    /// A record for each request.
    case tail = 1
}

package struct DurableAppend: Hashable, Sendable {
    package var epoch: UInt64
    package var number: UInt64
    package var base: [UInt8] = []
    package var tail: [UInt8] = []
    /// The base that began at this number is complete, so earlier chunks can be deleted.
    package var seals: UInt64?
    package var size = DurableSize()

    package init(epoch: UInt64, number: UInt64) {
        self.epoch = epoch
        self.number = number
    }
}

/// A database's keys, and the memory that they take at its primary.
package struct DurableSize: Hashable, Sendable {
    package var keys: Int
    package var bytes: Int

    package init(keys: Int = 0, bytes: Int = 0) {
        self.keys = keys
        self.bytes = bytes
    }
}

/// The contents of a database are the base chunks `start...sealed`, followed by the tail from `start` on.
package struct DurableLogState: Hashable, Sendable {
    package var epoch: UInt64 = 0
    /// The number of the last append.
    package var last: UInt64 = 0
    package var start: UInt64 = 0
    /// Zero if the database has not been moved into the log yet.
    package var sealed: UInt64 = 0
    package var size = DurableSize()
    /// Chunks before `start` are left. Each append deletes some.
    package var hasGarbage = false

    package init() {}
}

package struct DurableChunk: Hashable, Sendable {
    package let number: UInt64
    package let epoch: UInt64
    package let bytes: [UInt8]

    package static let bytesMax = 512 << 10

    package init(number: UInt64, epoch: UInt64, bytes: [UInt8]) {
        self.number = number
        self.epoch = epoch
        self.bytes = bytes
    }
}

package struct DurableLogAnswer: Hashable, Sendable {
    package var state: DurableLogState
    package var chunks: [DurableChunk]
    /// The leader's disk has too little free space for the databases to grow.
    package var isDiskShort = false
    /// The number of disks that hold an append.
    package var copies = 1
    /// The asking node is still receiving its own copy of the log. That node sets this, and it is not sent.
    package var isOwnCopyBehind = false

    package static let chunksMax = 4_096

    package init(_ state: DurableLogState, chunks: [DurableChunk] = []) {
        self.state = state
        self.chunks = chunks
    }
}
