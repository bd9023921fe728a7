import Cluster
import Reactor

/// A breaker as all nodes see it.
package struct BreakerStatus: Hashable, Sendable {
    package let name: String
    package let verdict: BreakerVerdict
    package let settings: BreakerSettings
    /// Nil: the verdict counts.
    package let override: BreakerOverride?

    package init(
        name: String, verdict: BreakerVerdict = BreakerVerdict(), settings: BreakerSettings = BreakerSettings(),
        override: BreakerOverride? = nil
    ) {
        self.name = name
        self.verdict = verdict
        self.settings = settings
        self.override = override
    }

    package var state: BreakerState { override?.state ?? verdict.state }
}

/// All that a node knows of a breaker.
struct BreakerEntry: Sendable {
    let name: String
    let partition: PartitionID
    /// The latest verdict that this node has heard of.
    var held = BreakerVerdict()
    var settings: BreakerSettings
    var override: BreakerOverride?
    /// When it was last used, as far as this node knows.
    var usedAt: MonotonicTime
    /// When callers of this node last used it; 0: never.
    var calledAt = MonotonicTime.zero
    /// The state that was last announced.
    var announced = BreakerState.closed

    // MARK: Owner state

    /// Nil: another node decides.
    var owned: Breaker?
    /// Members that have to hear the verdict.
    var untold: Set<NodeID> = []
    /// The last verdict sent to the members, and when it was sent.
    var told: BreakerVerdict?
    var toldAt = MonotonicTime.zero

    // MARK: For the owner

    /// The calls that this node has seen in this epoch.
    var window = CallWindow()
    /// Raised with everything that the owner has to hear of.
    var change: UInt64 = 1
    /// Changes up to this one the owner has confirmed.
    var confirmed: UInt64 = 0
    /// A report is under way.
    var isAsking = false
    /// Probes that callers of this node may take or have taken, and whose end is not known.
    var probes: Set<UInt32> = []
    /// Those that were taken, with the times when they count as failed.
    var taken: [UInt32: MonotonicTime] = [:]
    var settled: [(probe: SettledProbe, change: UInt64)] = []
    var need = ProbeNeed.none
    var retryAt = MonotonicTime.zero
    var errorClass = ""

    /// A probe whose end is not reported within this time has failed.
    static let probeTime = Interval.seconds(30)
    /// A report counts its probes in one byte. The owner takes back those that it leaves out.
    private static let listedMax = Int(UInt8.max)
    /// Ends of probes that wait for the owner. More would not fit into a report, so the oldest is dropped.
    private static let settledMax = 500

    init(name: String, partition: PartitionID, settings: BreakerSettings, usedAt: MonotonicTime) {
        self.name = name
        self.partition = partition
        self.settings = settings
        self.usedAt = usedAt
    }

    var hasActivity: Bool { change > confirmed || need != .none }

    /// Without an input, nothing changes but the calls in the window.
    var isQuiet: Bool {
        guard !hasActivity, !isAsking, taken.isEmpty else { return false }
        return owned.map { $0.verdict.state != .open && untold.isEmpty && told == held } ?? true
    }

    /// Whether calls are left that the passing of time takes out of a window.
    var hasCalls: Bool { !window.seconds.isEmpty || owned?.isIdle == false }

    mutating func handleActivity(_ activity: BreakerActivity, at now: MonotonicTime) {
        usedAt = now
        calledAt = now
        guard activity.epoch == held.epoch else { return }
        switch held.state {
        case .closed:
            guard !activity.calls.isEmpty else { return }
            change += 1
            for (caller, counts) in activity.calls {
                window.add(counts, of: caller, in: now.wholeSeconds, change: change)
            }
            retryAt = max(retryAt, activity.retryAt)
            if !activity.errorClass.isEmpty { errorClass = activity.errorClass }
        case .halfOpen:
            for probe in activity.taken where probes.contains(probe) { taken[probe] = now + Self.probeTime }
            for probe in activity.settled { settle(probe.number, probe.outcome) }
            for outcome in activity.unnamed { if let oldest = taken.keys.min() { settle(oldest, outcome) } }
            retryAt = max(retryAt, activity.retryAt)
            if activity.lacksProbes { need = .urgent }
        case .open, .forcedOpen, .disabled, .observe: break
        }
    }

    mutating func settle(_ probe: UInt32, _ outcome: CallOutcome) {
        taken[probe] = nil
        probes.remove(probe)
        change += 1
        settled.append((SettledProbe(number: probe, outcome: outcome), change))
        if settled.count > Self.settledMax { settled.removeFirst() }
    }

    mutating func endWhatIsOver(at now: MonotonicTime) {
        window.drop(before: (now - settings.window).wholeSeconds)
        for probe in taken.filter({ $0.value <= now }).keys.sorted() { settle(probe, .failure) }
    }

    /// Takes a newer verdict; false: it is none, or says the same. A new epoch begins with nothing.
    mutating func adoptVerdict(_ verdict: BreakerVerdict) -> Bool {
        guard verdict.epoch >= held.epoch, verdict != held else { return false }
        if verdict.epoch != held.epoch {
            window = CallWindow()
            probes = []
            taken = [:]
            settled = []
            need = .none
            retryAt = .zero
            errorClass = ""
            confirmed = change
        }
        held = verdict
        return true
    }

    func report() -> BreakerReport {
        let seconds = window.seconds.filter { $0.change > confirmed }
        return BreakerReport(
            name: name, held: held, isWhole: seconds.count == window.seconds.count, seconds: seconds,
            settled: settled.map(\.probe), need: need,
            probes: need == .none ? [] : probes.sorted().suffix(Self.listedMax), retryAt: retryAt,
            errorClass: errorClass)
    }

    /// The owner has heard of the changes up to `change`.
    mutating func confirm(_ change: UInt64) {
        confirmed = max(confirmed, change)
        settled.removeAll { $0.change <= change }
    }

    /// Another node decides, or this one has forgotten: it has to hear everything.
    mutating func markUnreported() {
        change += 1
        confirmed = 0
    }
}
