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

    /// A longer burst may have filled the socket's buffers, so that more of it can follow a pause.
    private static let shortBytesMax = 32 << 10

    /// Whether it makes no difference if the next command counts towards this burst.
    var isBlank: Bool { writes == 0 && refusal == nil }
    /// Whether only closing the connection can keep the rest of the burst from running.
    var mayHaveRefusedRest: Bool { refusal != nil && byteCount > Self.shortBytesMax }

    @inline(__always)
    mutating func noteInput(byteCount count: Int) { byteCount &+= count }

    @inline(__always)
    mutating func beginDecoding() { isGrowing = true }

    @inline(__always)
    mutating func finishDecoding() { isGrowing = false }

    @inline(__always)
    mutating func noteWrite() { writes &+= 1 }

    mutating func noteRefusedWrite() { writes &-= 1 }

    /// Returns whether the client may be given this LOADING error. Call it when none of its commands is under way.
    mutating func admitsLoading(_ error: CommandError) -> Bool {
        guard writes == 0 else { return false }
        refusal = error
        return true
    }
}
