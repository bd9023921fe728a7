/// Tracks a connection's share of one loop turn. Work beyond the share waits for the next turn, so that a client that
/// pipelines as fast as it reads cannot starve the others. A pure core.
///
/// Both bytes and time are counted. A forty-byte request can cost milliseconds, while constant-time work is not timed
/// and is bounded only by the bytes read.
struct TurnShare {
    private let turn: UInt64
    private var read = 0
    private var written = 0
    private var nanoseconds: UInt64 = 0

    /// Nothing more is to be handled or written in this turn.
    private(set) var isUsedUp = false

    /// The read limit per turn: two of the loop's buffers. libuv alone would fill up to 32 in a row.
    static let readMax = 2 * EventLoop.readBufferSize
    /// The write limit per turn, in bytes: about a third of a millisecond of the kernel's work.
    static let writtenMax = 1 << 20
    /// No new work starts after this many nanoseconds of handling.
    static let nanosecondsMax: UInt64 = 1_000_000

    init(turn: UInt64) {
        self.turn = turn
    }

    var mayRead: Bool { read < Self.readMax && !isUsedUp }

    func isOf(turn: UInt64) -> Bool { self.turn == turn }

    mutating func addRead(_ count: Int) {
        read += count
    }

    mutating func addWritten(_ count: Int) {
        written += count
        if written >= Self.writtenMax { isUsedUp = true }
    }

    mutating func add(nanoseconds more: UInt64) {
        nanoseconds &+= more
        if nanoseconds >= Self.nanosecondsMax { isUsedUp = true }
    }
}
