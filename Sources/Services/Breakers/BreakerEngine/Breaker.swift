import Cluster
import Reactor

/// One circuit breaker at the node that decides it.
///
/// Other nodes tell how many calls they have seen in each second. These numbers are absolute and replace the earlier
/// ones, so a message that is lost or comes twice does no harm. Every change of state begins a new epoch with empty
/// windows: a breaker that has recovered would otherwise open again for what happened before.
package struct Breaker: Sendable {
    package private(set) var verdict = BreakerVerdict()
    /// While closed: what each node has counted in this epoch.
    private var reporters: [NodeID: Reporter] = [:]
    private var streak = FailureStreak()
    /// While half open.
    private var probes = ProbeBook(count: 0)
    /// The service has asked to be left alone until then.
    private var retryAt = MonotonicTime.zero
    /// The latest error that a caller named.
    private var errorClass = ""

    private struct Reporter: Sendable {
        let peer: PeerIdentity
        var window = CallWindow()
        /// By how much its monotonic clock is ahead of ours, in milliseconds.
        var lead: Int64
    }

    package init() {}

    /// Nothing is being counted, and no time runs.
    var isIdle: Bool { verdict.state == .halfOpen || (verdict.state == .closed && reporters.isEmpty) }

    // MARK: Epochs

    private mutating func begin(_ state: BreakerState, at moment: Moment) {
        verdict.state = state
        verdict.epoch = max(verdict.epoch + 1, moment.wall.hybrid)
        verdict.until = .zero
        verdict.lacksProbes = false
        reporters = [:]
        streak = FailureStreak()
        retryAt = .zero
    }

    private mutating func close(at moment: Moment) {
        begin(.closed, at: moment)
        verdict.openings = 0
        verdict.counts = CallCounts()
        verdict.reason = ""
    }

    private mutating func open(
        _ settings: BreakerSettings, at moment: Moment, using random: inout some RandomNumberGenerator
    ) {
        let asked = min(retryAt.since(moment.monotonic), settings.openForMax)
        let doubled = settings.openFor * (1 << UInt64(max(verdict.openings, 1) - 1))
        let time = Double(min(doubled, settings.openForMax).milliseconds) * Double.random(in: 0.8...1.2, using: &random)
        begin(.open, at: moment)
        verdict.until = moment.monotonic + max(.milliseconds(UInt64(time)), asked)
    }

    /// Goes on from a verdict that another node holds, if that is newer: of an earlier owner, or of the other side of a
    /// split.
    mutating func adopt(
        _ held: BreakerVerdict, _ settings: BreakerSettings, at moment: Moment,
        using random: inout some RandomNumberGenerator
    ) {
        guard held.epoch > verdict.epoch else { return }
        verdict = held
        reporters = [:]
        streak = FailureStreak()
        retryAt = .zero
        // Only the earlier owner knew which probes were out.
        if held.state == .halfOpen { open(settings, at: moment, using: &random) }
    }

    // MARK: Counting

    /// Takes what `peer` has counted. `now`: its monotonic clock. False: it has to tell the whole window.
    mutating func count(
        _ seconds: [CallWindow.Second], isWhole: Bool, of peer: PeerIdentity, now: MonotonicTime, at moment: Moment
    ) -> Bool {
        guard verdict.state == .closed else { return true }
        var reporter = reporters[peer.id] ?? Reporter(peer: peer, lead: 0)
        if isWhole || reporter.peer != peer {
            guard isWhole else { return false }
            reporter = Reporter(peer: peer, lead: 0)
        } else if reporters[peer.id] == nil {
            return false
        }
        reporter.lead = Int64(now.milliseconds) - Int64(moment.monotonic.milliseconds)
        for second in seconds {
            reporter.window.replace(second)
            streak.addSecond(second, of: peer.id, lead: reporter.lead)
        }
        reporters[peer.id] = reporter.window.seconds.isEmpty ? nil : reporter
        return true
    }

    mutating func note(retryAt: MonotonicTime, errorClass: String) {
        self.retryAt = max(self.retryAt, retryAt)
        if !errorClass.isEmpty { self.errorClass = errorClass }
    }

    // MARK: Deciding

    /// Opens the breaker if the calls in its window say so, and ends what is over. `mode`: an operator's override.
    mutating func decide(
        _ settings: BreakerSettings, mode: BreakerState?, at moment: Moment,
        using random: inout some RandomNumberGenerator
    ) {
        if mode != nil, verdict.state != .closed { return close(at: moment) }
        switch verdict.state {
        case .closed:
            verdict.counts = countCalls(within: settings.window, at: moment)
            // An operator's trial must not open the breaker later.
            if mode != nil { streak = FailureStreak() }
            guard mode == nil, let reason = reasonToOpen(settings) else { return }
            verdict.reason = reason
            verdict.openings = 1
            open(settings, at: moment, using: &random)
        case .open:
            guard moment.monotonic >= verdict.until else { return }
            begin(.halfOpen, at: moment)
            probes = ProbeBook(count: settings.probes)
        case .halfOpen:
            if probes.successes >= settings.successesToClose {
                close(at: moment)
            } else if probes.failures > max(settings.probes - settings.successesToClose, 0) {
                verdict.openings = min(verdict.openings, Self.openingsMax - 1) + 1
                open(settings, at: moment, using: &random)
            }
        case .forcedOpen, .disabled, .observe: preconditionFailure("\(verdict.state) is no verdict")
        }
    }

    /// Doubling ends here: 2^20 times the shortest `openFor` is above the longest `openForMax`.
    private static let openingsMax: UInt8 = 21

    private mutating func countCalls(within window: Interval, at moment: Moment) -> CallCounts {
        var total = CallCounts()
        for (id, var reporter) in reporters {
            let theirs = UInt64(max(Int64(moment.monotonic.milliseconds) + reporter.lead, 0))
            reporter.window.drop(before: (theirs - min(window.milliseconds, theirs)) / 1_000)
            reporters[id] = reporter.window.seconds.isEmpty ? nil : reporter
            for second in reporter.window.seconds { total += second.total }
        }
        // A slow call may have left the window before it failed.
        return CallCounts(calls: total.calls, failures: min(total.failures, total.calls), slow: total.slow)
    }

    private func reasonToOpen(_ settings: BreakerSettings) -> String? {
        let total = verdict.counts
        let error = errorClass.isEmpty ? "" : " (\(errorClass))"
        if settings.failuresInARow > 0, streak.count >= settings.failuresInARow, streak.span > settings.window {
            let time = DurationText.approximate(milliseconds: streak.span.milliseconds)
            return "\(streak.count) calls in a row failed or hung, over \(time)\(error)"
        }
        guard total.calls >= settings.minimumCalls else { return nil }
        if reaches(settings.failureRate, settings, { $0.failures }) {
            return "\(total.failures) of \(total.calls) calls failed\(error)"
        }
        return reaches(settings.slowCallRate, settings) { $0.slow }
            ? "\(total.slow) of \(total.calls) calls were slow" : nil
    }

    /// Whether the share of bad calls is at least `rate`, also without the callers that had most of them.
    private func reaches(_ rate: Double, _ settings: BreakerSettings, _ bad: (CallCounts) -> UInt32) -> Bool {
        func isReached(by counts: CallCounts) -> Bool { Double(bad(counts)) >= rate * Double(counts.calls) }
        guard isReached(by: verdict.counts) else { return false }
        var callers: [CallerID: CallCounts] = [:]
        for second in reporters.values.flatMap(\.window.seconds) {
            callers.merge(second.callers) { sum, counts in
                var sum = sum
                sum += counts
                return sum
            }
        }
        let worst = callers.values.sorted { (bad($0), $0.calls) > (bad($1), $1.calls) }
        let rest = worst.dropFirst(min(settings.reporters, callers.count) - 1)
        return isReached(by: rest.reduce(into: CallCounts(), +=))
    }

    // MARK: Probes

    /// How long callers may lack probes before each node that asks gets one of its own.
    private static let shortageMax = Interval.seconds(10)

    /// Probes for `peer`, which has some already, if there are any. `isUrgent`: callers are waiting for them there.
    ///
    /// A fixed number of probes can refuse for ever: they get stranded, are too few for new settings, or follow the
    /// last refusal while callers take the nodes in turn. So a shortage lasts for `shortageMax` at most.
    mutating func grantProbes(to peer: PeerIdentity, having probes: [UInt32], isUrgent: Bool, now: MonotonicTime)
        -> [UInt32]
    {
        guard verdict.state == .halfOpen else { return [] }
        self.probes.reclaim(from: peer, except: probes)
        if let since = self.probes.shortSince, now >= since + Self.shortageMax {
            verdict.lacksProbes = false
            return self.probes.grantExtra(to: peer)
        }

        let given = self.probes.grantAll(to: peer)
        if given.isEmpty, isUrgent, self.probes.shortSince == nil { self.probes.shortSince = now }
        if given.isEmpty { verdict.lacksProbes = verdict.lacksProbes || isUrgent } else { verdict.lacksProbes = false }
        return given
    }

    mutating func settle(_ probe: UInt32, _ outcome: CallOutcome) {
        if verdict.state == .halfOpen { probes.settle(probe, outcome) }
    }

    /// Opens again if a node is gone that had probes: whether they were used is not known.
    mutating func reopenIfProbesLost(
        _ peers: Set<PeerIdentity>, _ settings: BreakerSettings, at moment: Moment,
        using random: inout some RandomNumberGenerator
    ) {
        guard verdict.state == .halfOpen, !peers.isSuperset(of: probes.out.values) else { return }
        open(settings, at: moment, using: &random)
    }
}
