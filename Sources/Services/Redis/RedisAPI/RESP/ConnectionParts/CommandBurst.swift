import Reactor
import RedisCommands

/// The commands that a client has sent without waiting for a reply, as a pipeline does. redis-py sends them all again
/// if any of their replies says LOADING.
///
/// Invariant: once `refusal` is set, no write of the burst has run, and none may.
struct CommandBurst {
    /// The writes that have begun, less those that have ended without effect.
    private var writes = 0
    private var byteCount = 0
    /// Input is being handled, so the connection's buffer does not show what is left of it.
    private(set) var isGrowing = false
    /// The LOADING error that the client has been given, which its remaining writes get too.
    private(set) var refusal: CommandError?
    private var refusedAt = MonotonicTime.zero
    /// The previous burst has written, and might be an earlier piece of the same pipeline.
    private var followsWrite = false

    /// A longer burst may have filled the socket's buffers, so that more of it can follow a pause.
    private static let shortBytesMax = 32 << 10
    /// redis-py sends a pipeline in pieces of this size or more, and the node may catch up after each. So such a burst
    /// goes on if more input comes within `pauseMax`.
    private static let pieceBytesMin = 6_000
    private static let pauseMax = Interval.milliseconds(250)
    /// The burst of a client that always has a command in flight never ends, and its writes would be refused for ever.
    private static let refusalTimeMax = Interval.milliseconds(500)

    /// Whether it makes no difference if the next command counts towards this burst.
    var isBlank: Bool { writes == 0 && refusal == nil && !followsWrite }
    /// Whether only closing the connection can keep the rest of the burst from running.
    var mayHaveRefusedRest: Bool { refusal != nil && byteCount > Self.shortBytesMax }

    private var hasWritten: Bool { writes > 0 || followsWrite }

    /// If so, the connection must close, so that the client starts afresh.
    func hasRefusedTooLong(now: MonotonicTime) -> Bool { refusal != nil && now >= refusedAt + Self.refusalTimeMax }

    @inline(__always)
    mutating func noteInput(byteCount count: Int, after pause: Interval) {
        if byteCount == 0, pause >= Self.pauseMax { followsWrite = false }
        byteCount &+= count
    }

    /// Call it when all commands are answered, and no input waits. A burst without input is none.
    mutating func end() {
        guard byteCount > 0 else { return }
        let mayGoOn = hasWritten && byteCount >= Self.pieceBytesMin
        self = CommandBurst()
        followsWrite = mayGoOn
    }

    @inline(__always)
    mutating func beginDecoding() { isGrowing = true }

    @inline(__always)
    mutating func finishDecoding() { isGrowing = false }

    @inline(__always)
    mutating func noteWrite() { writes &+= 1 }

    mutating func noteRefusedWrite() { writes &-= 1 }

    /// Returns whether the client may be given this LOADING error. Call it when none of its commands is under way.
    mutating func admitsLoading(_ error: CommandError, now: MonotonicTime) -> Bool {
        guard !hasWritten else { return false }
        if refusal == nil { refusedAt = now }
        refusal = error
        return true
    }
}
