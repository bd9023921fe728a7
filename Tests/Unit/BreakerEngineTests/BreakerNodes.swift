import BreakerEngine
import Cluster
import Reactor
import TestSupport

/// Several nodes that share breakers, in one process and on a virtual clock. Messages arrive at once, unless the test
/// loses or doubles them.
struct BreakerNodes {
    private var cores: [NodeID: BreakerCore] = [:]
    private var identities: [NodeID: PeerIdentity] = [:]
    private var statuses: [NodeID: [String: BreakerStatus]] = [:]
    private var probes: [NodeID: [String: ProbeAllowance]] = [:]
    private var random: SeededRandom
    private(set) var now: MonotonicTime = 1_000_000
    /// Nodes that are there, as all others see it.
    private var present: [NodeID] = []
    private let all: [NodeID]
    private let order: PlacementOrder

    enum Fate { case arrives, isLost, losesAnswer, comesTwice }
    /// The fates of the next messages, in order.
    var fates: [Fate] = []

    init(_ count: Int, countMax: Int = 100, seed: UInt64 = 7) {
        random = SeededRandom(seed: seed)
        all = (1...count).map { NodeID("n\($0)")! }
        order = PlacementOrder(nodes: all.map { PlacementNode(id: $0) }, replicas: 2, seed: PlacementSeed(rawValue: 3))
        for id in all { start(id, countMax: countMax) }
        see(all)
    }

    /// With a new process behind it.
    mutating func start(_ id: NodeID, countMax: Int = 100) {
        let boot = BootID(rawValue: (identities[id]?.boot.rawValue ?? 0) + 1)
        let identity = PeerIdentity(id: id, uid: NodeUID(high: 1, low: 1), boot: boot)
        identities[id] = identity
        (statuses[id], probes[id]) = ([:], [:])
        cores[id] = BreakerCore(own: identity, order: order, seed: PlacementSeed(rawValue: 3), countMax: countMax)
    }

    /// All nodes of `nodes` see each other, and nobody else.
    mutating func see(_ nodes: [NodeID]) {
        present = nodes
        let (members, order) = (nodes.map { identities[$0]! }, order)
        for id in nodes {
            step(id) { core, moment, random in core.adopt(members: members, order: order, at: moment, using: &random) }
        }
    }

    /// Two halves that do not see each other.
    mutating func split(_ left: [NodeID], _ right: [NodeID]) {
        see(left)
        see(right)
        present = left + right
        sides = [left, right]
    }

    mutating func heal() {
        sides = []
        see(all)
    }

    private var sides: [[NodeID]] = []

    var ids: [NodeID] { all }
    func owner(of name: String) -> NodeID { cores[present[0]]!.owner(of: name) }
    func others(than id: NodeID) -> [NodeID] { all.filter { $0 != id } }

    // MARK: Time

    mutating func run(_ milliseconds: UInt64) {
        for _ in 0..<(milliseconds / BreakerCore.tickTime.milliseconds) {
            now += BreakerCore.tickTime
            for id in present where cores[id]!.isBusy {
                step(id) { core, moment, random in core.tick(at: moment, using: &random) }
            }
        }
    }

    // MARK: Callers

    /// Reports calls at `node`.
    mutating func report(
        _ name: String, at node: NodeID, calls: UInt32, failures: UInt32, slow: UInt32 = 0, caller: UInt64 = 1,
        retryAfter: Interval = 0, successes: UInt32? = nil
    ) {
        var activity = BreakerActivity(epoch: verdict(name, at: node).epoch)
        let counts = CallCounts(calls: calls, failures: failures, slow: slow, successes: successes)
        activity.count(counts, of: CallerID(rawValue: caller))
        if retryAfter > 0 { activity.note(retryAt: now + retryAfter, errorClass: "Busy") }
        tell(activity, of: name, at: node)
    }

    /// The probe that a caller gets while the breaker is half open; nil: it is refused.
    mutating func takeProbe(_ name: String, at node: NodeID) -> UInt32? {
        var activity = BreakerActivity(epoch: verdict(name, at: node).epoch)
        let allowance = probes[node]![name]
        let probe = allowance?.epoch == activity.epoch ? allowance?.acquireProbe() : nil
        if let probe { activity.taken.append(probe) } else { activity.lacksProbes = true }
        tell(activity, of: name, at: node)
        return probe
    }

    mutating func settle(
        _ probe: UInt32?, _ outcome: CallOutcome, of name: String, at node: NodeID, retryAfter: Interval = 0
    ) {
        var activity = BreakerActivity(epoch: verdict(name, at: node).epoch)
        if retryAfter > 0 { activity.note(retryAt: now + retryAfter, errorClass: nil) }
        activity.settle(probe, outcome)
        tell(activity, of: name, at: node)
    }

    private mutating func tell(_ activity: BreakerActivity, of name: String, at node: NodeID) {
        step(node) { core, moment, _ in core.handleActivity([(name: name, activity: activity)], at: moment) }
    }

    mutating func set(_ rules: BreakerRules) {
        for id in present { step(id) { core, moment, random in core.adopt(rules, at: moment, using: &random) } }
    }

    // MARK: Looking

    mutating func hasProbes(_ name: String, at node: NodeID) -> Bool {
        guard let allowance = probes[node]![name], allowance.epoch == verdict(name, at: node).epoch else {
            return false
        }
        let left = allowance.withdraw()
        probes[node]![name] = ProbeAllowance(epoch: allowance.epoch, left)
        return !left.isEmpty
    }

    func status(_ name: String, at node: NodeID) -> BreakerStatus {
        statuses[node]![name] ?? BreakerStatus(name: name)
    }
    func verdict(_ name: String, at node: NodeID) -> BreakerVerdict { status(name, at: node).verdict }
    /// As each node that is there sees it.
    func states(_ name: String) -> [BreakerState] { present.map { status(name, at: $0).state } }
    func names(at node: NodeID) -> [String] { statuses[node]!.keys.sorted() }

    // MARK: Directives

    private mutating func step(
        _ id: NodeID, _ body: (inout BreakerCore, Moment, inout SeededRandom) -> [BreakerCore.Directive]
    ) {
        let moment = Moment(monotonic: now, wall: WallTime(milliseconds: now.milliseconds + 1_700_000_000_000))
        for directive in body(&cores[id]!, moment, &random) { perform(directive, at: id) }
    }

    private mutating func perform(_ directive: BreakerCore.Directive, at id: NodeID) {
        switch directive {
        case .ask(let token, let member, let payload): ask(token, member, payload, from: id)
        case .publish(let published): for status in published { statuses[id]![status.name] = status }
        case .changed: break
        case .grant(let name, let epoch, let granted):
            let before = probes[id]![name]
            let left = before?.epoch == epoch ? before!.withdraw() : []
            probes[id]![name] = ProbeAllowance(epoch: epoch, left + granted)
        case .withdraw(let name):
            guard let allowance = probes[id]!.removeValue(forKey: name) else { return }
            cores[id]!.returnProbes(allowance.withdraw(), of: name, epoch: allowance.epoch)
        case .forget(let names): for name in names { statuses[id]![name] = nil }
        }
    }

    private mutating func ask(_ token: UInt64, _ member: NodeID, _ payload: [UInt8], from id: NodeID) {
        let fate = fates.isEmpty ? .arrives : fates.removeFirst()
        let isLinked = present.contains(member) && sides.allSatisfy { $0.contains(id) == $0.contains(member) }
        var answer: [UInt8]?
        if isLinked, fate != .isLost {
            for _ in 0..<(fate == .comesTwice ? 2 : 1) {
                let peer = identities[id]!
                step(member) { core, moment, random in
                    let result = core.answer(payload, from: peer, at: moment, using: &random)
                    answer = result.answer
                    return result.directives
                }
            }
        }
        if fate == .losesAnswer { answer = nil }
        step(id) { core, moment, _ in core.handleResponse(token, answer, at: moment) }
    }
}
