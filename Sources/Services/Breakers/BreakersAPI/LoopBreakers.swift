import BreakerEngine
import Host
import Reactor

/// The breakers on one loop. Callers are answered here, without waiting for anything; what they did goes to the
/// `BreakerRegistry` a moment later.
final class LoopBreakers: LoopPart {
    private let loop: EventLoop
    let events: EventStreams
    private var breakers: [String: LoopBreaker] = [:]
    private var countMax: Int
    /// Those that the first loop has to hear of.
    private var changed: [String] = []
    private var timer: LoopTimer?
    private let registry: BreakerRegistry

    private static let tellTime = Interval.milliseconds(50)
    /// New breakers beyond `countMax`. The core has to hear of one before it can evict another for it.
    private static let surplusMax = 64

    /// `start`: names this start of the node.
    init(_ loop: EventLoop, registry: BreakerRegistry, countMax: Int, start: UInt64) {
        self.loop = loop
        self.registry = registry
        self.countMax = countMax
        events = EventStreams(loop: loop, start: start)
    }

    static func of(_ loop: EventLoop) -> LoopBreakers { LoopParts.of(loop)[LoopBreakers.self] }

    // MARK: Reading

    subscript(name: String) -> LoopBreaker? { breakers[name] }

    /// By name.
    var all: [LoopBreaker] { breakers.sorted { $0.key < $1.key }.map(\.value) }

    /// The state of each, as a stream of changes begins with.
    var statesText: String {
        var json = JSONWriter(capacity: 1_024)
        json.object { json in
            json.array("breakers") { json in for breaker in all { breaker.status.writeState(to: &json, on: loop) } }
        }
        return String(decoding: json.bytes, as: UTF8.self)
    }

    var figures: [String: BreakerFigures] { breakers.mapValues(\.figures) }

    // MARK: Callers

    /// Whether a call may be made, as JSON.
    func acquire(_ name: String) -> [UInt8] {
        // A breaker that there is no room for lets all calls through.
        guard let breaker = find(name) else { return Self.untracked }
        return breaker.acquire(monotonic: loop.monotonicNow, wall: loop.now)
    }

    private static let untracked = Array(#"{"allow":true,"state":"closed"}"#.utf8)

    /// Nil: there is no room for it.
    func recordCalls(_ reports: [CallReport], of name: String, by caller: CallerID) -> LoopBreaker? {
        guard let breaker = find(name) else { return nil }
        for report in reports { breaker.recordCall(report, of: caller, now: loop.monotonicNow) }
        return breaker
    }

    /// The breaker of that name, which the first loop will hear was used.
    private func find(_ name: String) -> LoopBreaker? {
        if let breaker = breakers[name] {
            markChanged(breaker, within: Self.tellTime)
            return breaker
        }
        guard breakers.count < countMax + Self.surplusMax else { return nil }
        let breaker = LoopBreaker(BreakerStatus(name: name), now: loop.monotonicNow)
        breakers[name] = breaker
        // Other loops are asked about a new breaker at once.
        markChanged(breaker, within: .zero)
        return breaker
    }

    private func markChanged(_ breaker: LoopBreaker, within time: Interval) {
        guard !breaker.isChanged else { return }
        breaker.isChanged = true
        changed.append(breaker.status.name)
        guard changed.count == 1 || time == .zero else { return }
        let timer = timer ?? LoopTimer(loop: loop) { [unowned self] in reportChanges() }
        timer.start(after: time)
        self.timer = timer
    }

    private func reportChanges() {
        let activity = changed.compactMap { name in breakers[name].map { (name: name, activity: $0.takeActivity()) } }
        changed.removeAll(keepingCapacity: true)
        registry.tell { $0.handleActivity(activity) }
    }

    // MARK: The registry

    func adopt(countMax: Int) { self.countMax = countMax }

    func adopt(_ statuses: [BreakerStatus]) {
        let now = loop.monotonicNow
        for status in statuses {
            if let breaker = breakers[status.name] {
                breaker.adopt(status, now: now)
            } else {
                breakers[status.name] = LoopBreaker(status, now: now)
            }
        }
    }

    func adopt(_ probes: ProbeAllowance, of name: String) { breakers[name]?.adopt(probes) }

    func forget(_ names: [String]) { for name in names { breakers[name] = nil } }
}
