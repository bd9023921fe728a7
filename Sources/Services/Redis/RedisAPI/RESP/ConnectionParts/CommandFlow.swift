/// The reasons why a Redis connection may not start its next command.
///
/// Invariant: the end is final. A command that is running still gets its reply after it.
struct CommandFlow {
    /// A running command is holding up all later ones.
    private(set) var isWaiting = false
    /// CLIENT PAUSE holds the next command back.
    private(set) var isHeld = false
    private(set) var isEnded = false

    @inline(__always)
    var isFree: Bool { !isEnded && !isWaiting && !isHeld }

    mutating func beginWait() { isWaiting = true }

    mutating func finishWait() {
        precondition(isWaiting, "a reply that nobody waits for")
        isWaiting = false
    }

    mutating func notePause() { isHeld = true }

    mutating func notePauseEnd() { isHeld = false }

    /// Returns false if the connection had ended before.
    @discardableResult
    mutating func end() -> Bool {
        defer { isEnded = true }
        return !isEnded
    }
}
