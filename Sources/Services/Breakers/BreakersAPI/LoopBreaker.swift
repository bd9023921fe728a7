import BreakerEngine
import Reactor

/// A breaker on one loop: answers callers from the verdict that the node holds, and counts what they report.
final class LoopBreaker {
    private(set) var status: BreakerStatus
    /// Nil: this node has no probes.
    private var probes: ProbeAllowance?
    private(set) var activity: BreakerActivity
    private(set) var figures = BreakerFigures()
    /// The first loop will hear of it in a moment.
    var isChanged = false
    /// The response that allows a call. It is the same for all callers in an epoch.
    private var permission: [UInt8]
    /// Since when this loop holds the epoch.
    private var heldSince: MonotonicTime
    /// This loop has held an earlier verdict, so calls from before `heldSince` belong to that one.
    private var hasEarlierEpoch = false

    init(_ status: BreakerStatus, now: MonotonicTime) {
        self.status = status
        heldSince = now
        activity = BreakerActivity(epoch: status.verdict.epoch)
        permission = Self.permission(status, CallToken(epoch: status.verdict.epoch))
    }

    func adopt(_ status: BreakerStatus, now: MonotonicTime) {
        let epoch = status.verdict.epoch
        if epoch != self.status.verdict.epoch {
            activity = BreakerActivity(epoch: epoch)
            heldSince = now
            hasEarlierEpoch = self.status.verdict.epoch != 0
        }
        if epoch != self.status.verdict.epoch || status.state != self.status.state
            || status.settings.slowCallDuration != self.status.settings.slowCallDuration
        {
            permission = Self.permission(status, CallToken(epoch: epoch))
        }
        if epoch != probes?.epoch { probes = nil }
        self.status = status
    }

    func adopt(_ probes: ProbeAllowance) { if probes.epoch == status.verdict.epoch { self.probes = probes } }

    /// Returns the news for the first loop, and resets it.
    func takeActivity() -> BreakerActivity {
        defer {
            activity = BreakerActivity(epoch: status.verdict.epoch)
            isChanged = false
        }
        return activity
    }

    // MARK: Callers

    /// Whether a call may be made, as JSON. `now`: the loop's clocks.
    func acquire(monotonic: MonotonicTime, wall: WallTime) -> [UInt8] {
        switch status.state {
        case .closed, .disabled, .observe: return permission
        case .halfOpen:
            if let probe = probes?.acquireProbe() {
                activity.taken.append(probe)
                return Self.permission(status, CallToken(epoch: status.verdict.epoch, probe: probe))
            }
            activity.lacksProbes = true
        case .open, .forcedOpen: break
        }
        figures.refused += 1
        return refusal(wait: status.timeLeft(monotonic: monotonic, wall: wall) ?? .zero)
    }

    private static func permission(_ status: BreakerStatus, _ token: CallToken) -> [UInt8] {
        var json = JSONWriter(capacity: 64)
        json.object { json in
            json.member("allow", true)
            json.member("state", status.state.word)
            json.member("token", token.text)
            status.writeSlowTime(to: &json)
        }
        return json.bytes
    }

    private func refusal(wait: Interval) -> [UInt8] {
        var json = JSONWriter(capacity: 64)
        json.object { json in
            json.member("allow", false)
            json.member("state", status.state.word)
            json.member("retryAfter", wait.text)
            guard let fallback = status.settings.fallback else { return }
            json.key("fallback")
            json.raw(fallback.span)
        }
        return json.bytes
    }

    /// Counts calls that a client has refused by itself.
    func count(refused: UInt64) { figures.refused += refused }

    func recordCall(_ report: CallReport, of caller: CallerID, now: MonotonicTime) {
        // The error is the caller's own, but it shows that the service answers.
        let isCallerError = report.outcome != .success && report.status.map(status.settings.ignores) ?? false
        let isSlow = report.isRunning || report.duration >= status.settings.slowCallDuration
        let outcome = isCallerError ? .ignored : report.outcome
        if !report.isRunning { figures.count(outcome) }
        // How a call ended that was let through in an earlier epoch says nothing about this one.
        guard status.override?.state != .disabled, report.token.map({ $0.epoch == status.verdict.epoch }) ?? true else {
            return
        }
        switch status.verdict.state {
        case .closed:
            // Calls from an outage run into their timeouts long after it, and would open the breaker again.
            if report.token == nil, hasEarlierEpoch, report.duration > now.since(heldSince) { return }
            // A success that is no call ends a streak, and stays out of the failure rate.
            let answer = isCallerError ? CallCounts(successes: 1) : nil
            guard let counts = Self.counts(of: report, outcome, isSlow: isSlow) ?? answer else { return }
            activity.count(counts, of: caller)
            guard outcome == .failure else { return }
            activity.note(retryAt: report.retryAfter.map { now + $0 } ?? .zero, errorClass: report.errorClass)
        case .halfOpen:
            guard !report.wasRunning else { return }
            let result = isCallerError ? .success : outcome
            let outcome = report.isRunning || (isSlow && result == .success) ? .failure : result
            if let probe = report.token?.probe {
                activity.settle(probe, outcome)
            } else if !report.isLocal, report.duration <= now.since(heldSince) {
                activity.settle(nil, outcome)
            }
            if outcome == .failure, let wait = report.retryAfter { activity.note(retryAt: now + wait, errorClass: nil) }
        case .open, .forcedOpen, .disabled, .observe: break
        }
    }

    /// Nil: the report says nothing about the service.
    private static func counts(of report: CallReport, _ outcome: CallOutcome, isSlow: Bool) -> CallCounts? {
        if report.isRunning { return CallCounts(calls: 1, slow: 1, successes: 0) }
        let failures: UInt32 = outcome == .failure ? 1 : 0
        // The call is counted already. Even a refusal shows that it did not hang.
        if report.wasRunning { return CallCounts(failures: failures, successes: 1 - failures) }
        return outcome == .ignored ? nil : CallCounts(calls: 1, failures: failures, slow: isSlow ? 1 : 0)
    }
}

extension BreakerStatus {
    /// A caller that is refused comes back this long after the breaker is due to let calls through, when the nodes have
    /// the probes.
    private static let probingTime = Interval.milliseconds(250)

    /// The time until it is worth asking again; nil: calls go through.
    func timeLeft(monotonic: MonotonicTime, wall: WallTime) -> Interval? {
        switch state {
        case .closed, .disabled, .observe: nil
        case .halfOpen: Self.probingTime
        case .open: verdict.until.since(monotonic) + Self.probingTime
        case .forcedOpen: override?.until.map { $0.since(wall) + Self.probingTime } ?? settings.openFor
        }
    }

    /// Tells callers when to report a call that has not ended.
    func writeSlowTime(to json: inout JSONWriter) {
        json.member("slowAfter", settings.slowCallDuration.text)
    }

    /// The state as callers need it to decide by themselves. On `loop`.
    func writeState(to json: inout JSONWriter, on loop: EventLoop) {
        json.object { json in
            json.member("name", name)
            json.member("state", state.word)
            guard let wait = timeLeft(monotonic: loop.monotonicNow, wall: loop.now) else { return }
            json.member("retryAfter", wait.text)
        }
    }
}

/// The call counts of one breaker on one loop since the node started.
struct BreakerFigures: Sendable {
    var calls: UInt64 = 0
    var failures: UInt64 = 0
    var refused: UInt64 = 0

    mutating func count(_ outcome: CallOutcome) {
        calls += 1
        if outcome == .failure { failures += 1 }
    }

    static func += (left: inout BreakerFigures, right: BreakerFigures) {
        left.calls += right.calls
        left.failures += right.failures
        left.refused += right.refused
    }
}
