import DequeModule

/// Limits the time that one turn of a loop spends on clients' TLS handshakes. Each costs a millisecond or more, so the
/// clients of a dead node would otherwise stall everybody who is connected. Used on its loop.
final class HandshakeQueue {
    private unowned let loop: EventLoop
    /// Oldest first. A connection waits here once at most, with the bytes of one read.
    private var waiting: Deque<TCPConnection> = []
    private var turn: UInt64 = 0
    private var nanoseconds: UInt64 = 0

    private static let nanosecondsMax: UInt64 = 5_000_000

    init(loop: EventLoop) { self.loop = loop }

    /// Whether a handshake may go on at once, without overtaking another.
    var hasRoom: Bool { waiting.isEmpty && hasTime }

    private var hasTime: Bool { turn != loop.turn || nanoseconds < Self.nanosecondsMax }

    /// Counts the time since `start`, on the clock of `EventLoop.nanoseconds`, against this turn.
    func charge(since start: UInt64) {
        if turn != loop.turn { nanoseconds = 0 }
        turn = loop.turn
        nanoseconds += EventLoop.nanoseconds - start
    }

    func append(_ connection: TCPConnection) {
        if waiting.isEmpty { resumeInNextTurn() }
        waiting.append(connection)
    }

    /// A loop with a call in its inbox does not sleep.
    private func resumeInNextTurn() { loop.execute { [loop] in loop.handshakes.resume() } }

    private func resume() {
        while hasTime, let connection = waiting.popFirst() {
            let start = EventLoop.nanoseconds
            connection.resumeHandshake()
            charge(since: start)
        }
        if !waiting.isEmpty { resumeInNextTurn() }
    }
}
