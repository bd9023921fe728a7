import BreakerEngine
package import Cluster
package import Host
import Logging
package import Reactor
package import Settings

/// The node's circuit breakers: performs the directives of `BreakerCore`, and publishes the states to each loop's
/// `LoopBreakers`, which answers the callers.
package actor BreakerRegistry: NodeService {
    private let begin: ServiceStart
    private var core: BreakerCore?
    private var cluster: NodeCluster?
    private var timer: LoopTimer?
    private var isTicking = false
    /// Changes of states so far.
    private var changeCount: UInt64 = 0
    private var random = LoopRandom()
    /// How often breakers have opened that this node decides.
    private(set) var openings: [String: UInt64] = [:]
    /// The operators' records, as last adopted from the registry.
    private var records: [RegistryRecord] = []
    /// Probes that callers of this node may take.
    private var probes: [String: ProbeAllowance] = [:]

    package static let questions: [PeerQuestion] = [.breakers]

    nonisolated var loopSet: LoopSet { begin.loopSet }
    package nonisolated var loop: EventLoop { loopSet.loops[0] }

    package init(_ start: ServiceStart) { begin = start }

    package nonisolated func attach(to parts: LoopParts) -> (any LoopPart)? {
        LoopBreakers(
            parts.loop, registry: self, countMax: begin.settings.breakersMax, start: begin.identity.boot.rawValue)
    }

    package func start(_ node: NodeContext, _ cluster: NodeCluster) {
        let snapshot = cluster.view.snapshot
        self.cluster = cluster
        core = BreakerCore(
            own: snapshot.own, order: snapshot.placement.order,
            seed: PlacementSeed(clusterName: snapshot.roster.cluster), countMax: begin.settings.breakersMax)
        timer = LoopTimer(loop: loop) { [unowned self] in tick() }
    }

    package func adopt(_ settings: NodeSettings) {
        let countMax = settings.breakersMax
        forEachLoop { $0.adopt(countMax: countMax) }
        perform { core, _, _ in core.adopt(countMax: countMax) }
    }

    package func clusterChanged(_ view: ClusterView) {
        let snapshot = view.snapshot
        let members = snapshot.members.filter { $0.isPresent && $0.id != snapshot.own.id }.compactMap(\.identity)
        perform { core, moment, random in
            core.adopt(
                members: members + [snapshot.own], order: snapshot.placement.order, at: moment, using: &random)
        }
    }

    package func registryChanged(_ view: RegistryView) {
        let records = BreakerRecords.records(in: view)
        guard records != self.records else { return }
        self.records = records
        perform { core, moment, random in
            core.adopt(BreakerRecords.rules(of: records), at: moment, using: &random)
        }
    }

    package func drain() { forEachLoop { $0.events.end() } }

    package func stop() {
        timer?.close()
        core = nil
    }

    // MARK: Inputs

    func handleActivity(_ activity: [(name: String, activity: BreakerActivity)]) {
        perform { core, moment, _ in core.handleActivity(activity, at: moment) }
    }

    private func tick() {
        isTicking = false
        perform { core, moment, random in core.tick(at: moment, using: &random) }
    }

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        var answer: [UInt8] = []
        perform { core, moment, random in
            let result = core.answer(payload, from: peer, at: moment, using: &random)
            answer = result.answer
            return result.directives
        }
        completion(answer)
    }

    // MARK: Directives

    private func perform(
        _ step: (inout BreakerCore, Moment, inout LoopRandom) -> [BreakerCore.Directive]
    ) {
        guard core != nil else { return }
        let moment = Moment(monotonic: loop.monotonicNow, wall: loop.now)
        for directive in step(&core!, moment, &random) { perform(directive) }
        guard !isTicking, core?.isBusy == true else { return }
        isTicking = true
        timer?.start(after: BreakerCore.tickTime)
    }

    private func perform(_ directive: BreakerCore.Directive) {
        switch directive {
        case .ask(let token, let member, let payload):
            cluster?.ask(member, .breakers, payload) { [self] answer in
                perform { core, moment, _ in core.handleResponse(token, answer, at: moment) }
            }
        case .publish(let statuses): forEachLoop { $0.adopt(statuses) }
        case .changed(let status, let before):
            log(status, before)
            sendToStreams(status)
            let isOwner = core.map { $0.owner(of: status.name) == $0.own.id } ?? false
            if status.state == .open, isOwner { openings[status.name, default: 0] += 1 }
        case .grant(let name, let epoch, let granted):
            let left = probes[name].map { $0.epoch == epoch ? $0.withdraw() : [] } ?? []
            let allowance = ProbeAllowance(epoch: epoch, left + granted)
            probes[name] = allowance
            forEachLoop { $0.adopt(allowance, of: name) }
        case .withdraw(let name):
            guard let allowance = probes.removeValue(forKey: name) else { return }
            core?.returnProbes(allowance.withdraw(), of: name, epoch: allowance.epoch)
        case .forget(let names):
            for name in names {
                probes[name] = nil
                openings[name] = nil
            }
            forEachLoop { $0.forget(names) }
        }
    }

    private func forEachLoop(_ body: @escaping @Sendable (LoopBreakers) -> Void) {
        for loop in loopSet.loops { loop.executeHereOrThere { body(.of(loop)) } }
    }

    private func sendToStreams(_ status: BreakerStatus) {
        changeCount += 1
        var json = JSONWriter()
        status.writeState(to: &json, on: loop)
        let event = ClusterEventLog.Entry(
            number: changeCount, name: "breaker", data: String(decoding: json.bytes, as: UTF8.self))
        forEachLoop { $0.events.send(event) }
    }

    private func log(_ status: BreakerStatus, _ before: BreakerState) {
        var metadata: Logger.Metadata = [
            "breaker": "\(status.name)", "state": "\(status.state.word)", "before": "\(before.word)",
        ]
        let reason = status.override?.reason ?? status.verdict.reason
        if !reason.isEmpty { metadata["reason"] = "\(reason)" }
        begin.logger.log(level: status.state.isOpen ? .warning : .info, "breaker has changed", metadata: metadata)
    }
}

extension BreakerRegistry: BreakerStates {
    package nonisolated func position(ofBreaker name: String) -> BreakerPosition {
        switch LoopBreakers.of(loop)[name]?.status.state {
        case .open, .forcedOpen: .open
        case .halfOpen: .halfOpen
        case .closed, .disabled, .observe, nil: .closed
        }
    }
}
