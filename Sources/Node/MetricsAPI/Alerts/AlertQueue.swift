/// The messages for one target, one after the other. A core: its shell sends what `next` returns and reports what came
/// of it. A target that does not answer holds up no other.
struct AlertQueue {
    /// What came of a request.
    enum Answer: Equatable {
        case taken
        /// `retryAfter`: milliseconds that the target asked for.
        case refused(retryAfter: UInt64?)
    }

    private var messages: [AlertMessage] = []
    private var isSending = false
    private var failures = 0
    /// Monotonic milliseconds.
    private(set) var pausedUntil: UInt64 = 0

    /// What does not fit stays in the registry, and comes again.
    static let messagesMax = 100
    /// Milliseconds between two attempts: from the first, twice as many each time.
    static let pauses: ClosedRange<UInt64> = 1_000...300_000
    static let retryAfterMax: UInt64 = 3_600_000

    /// Attempts at the first message that have failed.
    var isFailing: Bool { failures > 0 }

    mutating func add(_ message: AlertMessage) {
        guard messages.count < Self.messagesMax, !messages.contains(where: { $0.id == message.id }) else { return }
        messages.append(message)
    }

    /// What is to be sent now; nil: nothing, or not yet.
    mutating func next(now: UInt64) -> AlertMessage? {
        guard !isSending, now >= pausedUntil, let first = messages.first else { return nil }
        isSending = true
        return first
    }

    /// The id of the message that is done with.
    mutating func finish(_ answer: Answer, now: UInt64) -> String? {
        isSending = false
        switch answer {
        case .taken:
            failures = 0
            return messages.isEmpty ? nil : messages.removeFirst().id
        case .refused(let retryAfter):
            let pause = min(Self.pauses.lowerBound << UInt64(min(failures, 20)), Self.pauses.upperBound)
            failures += 1
            pausedUntil = now + max(pause, min(retryAfter ?? 0, Self.retryAfterMax))
            return nil
        }
    }
}
