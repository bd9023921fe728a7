import Reactor

/// The messages for one target, one after the other. A core: its shell sends what `next` returns and reports what came
/// of it. A target that does not answer holds up no other.
struct AlertQueue {
    /// The outcome of a delivery attempt.
    enum Answer: Equatable {
        case taken
        /// It may be taken later. `retryAfter` is the delay that the target asked for.
        case refused(retryAfter: Interval?)
        /// It will never be taken. `blamesMessage`: other messages may be, so the URL and its secret are right.
        case rejected(blamesMessage: Bool)
    }

    private var messages: [AlertMessage] = []
    private var isSending = false
    /// Attempts in a row that were not taken.
    private var failures = 0
    private(set) var pausedUntil = MonotonicTime.zero
    private var brokenUntil = MonotonicTime.zero

    /// Messages that do not fit stay in the registry and are queued later.
    static let messagesMax = 100
    /// The pause between two attempts, which doubles each time.
    static let pauses: ClosedRange<Interval> = .seconds(1) ... .minutes(5)
    static let retryAfterMax = Interval.hours(1)
    /// After so many failures in a row the target counts as broken.
    private static let failuresMax = 3
    /// For this long after the last one: without a message, nothing would show that it was repaired.
    private static let brokenTime = retryAfterMax + .minutes(1)

    /// The first message waits for another attempt.
    var isRetrying: Bool { failures > 0 && !messages.isEmpty }

    func isBroken(now: MonotonicTime) -> Bool { now < brokenUntil }

    mutating func add(_ message: AlertMessage) {
        guard messages.count < Self.messagesMax, !messages.contains(where: { $0.id == message.id }) else { return }
        messages.append(message)
    }

    /// Returns the next message to send, or nil if none may be sent now.
    mutating func next(now: MonotonicTime) -> AlertMessage? {
        guard !isSending, now >= pausedUntil, let first = messages.first else { return nil }
        isSending = true
        return first
    }

    /// The target has taken a message, perhaps one from outside this queue.
    mutating func resetFailures() {
        failures = 0
        pausedUntil = .zero
        brokenUntil = .zero
    }

    /// The message that is done with, delivered or dropped.
    mutating func finish(_ answer: Answer, now: MonotonicTime) -> AlertMessage? {
        isSending = false
        switch answer {
        case .taken: resetFailures()
        case .rejected(let blamesMessage): fail(isBroken: !blamesMessage, now: now)
        case .refused(let retryAfter):
            let pause = min(Self.pauses.lowerBound * (1 << UInt64(min(failures, 20))), Self.pauses.upperBound)
            pausedUntil = now + max(pause, min(retryAfter ?? .zero, Self.retryAfterMax))
            fail(isBroken: false, now: now)
            return nil
        }
        return messages.isEmpty ? nil : messages.removeFirst()
    }

    private mutating func fail(isBroken: Bool, now: MonotonicTime) {
        failures += 1
        if isBroken || failures >= Self.failuresMax { brokenUntil = now + Self.brokenTime }
    }
}
