package import Cluster
package import Logging
package import Reactor
package import Settings
import Web

/// This node's part in the cluster, on its first loop. Publishes the cluster view to the other loops, sends questions
/// to other nodes and answers theirs.
package final class NodeCluster: @unchecked Sendable {
    // Used on the first loop only; other threads at most carry the reference back to it.

    package let node: NodeContext
    package private(set) var view: ClusterView
    /// Events so far.
    private var eventCount: UInt64 = 0
    let logger: Logger
    package let registry: NodeRegistry
    private let dataDirectory: DataDirectory?
    package private(set) var finishKeeper: FinishKeeper?
    /// Nil if this node has no peer port.
    private(set) var shell: ClusterShell?
    private var links: PeerLinks?
    /// Nil until the services have started.
    package var replication: (any ReplicatedPartitions)?
    /// Nil until the services have started.
    var watch: PartitionWatch?
    /// Empty until the services have started, and without a data directory.
    package var moves: [DatabaseMove: any MoveKeeping] = [:]
    /// The roster no longer has this node.
    var isRemoved = false
    private var conditionsKnown: [ClusterCondition: String] = [:]
    /// Changes of conditions since the last published snapshot, in order. `text` is nil if the condition has ended.
    private var conditionsChanged: [(condition: ClusterCondition, text: String?)] = []

    private var refusals = RefusalLog()
    /// Only NodeCluster+Status.swift uses it.
    var peerFigures = PeerFigures()

    /// The default time that a member has to answer a question.
    static let answerTime = Interval.seconds(1)

    package var loop: EventLoop { node.loopSet.loops[0] }

    package init(_ node: NodeContext, _ dataDirectory: DataDirectory?, logger: Logger) {
        self.node = node
        self.dataDirectory = dataDirectory
        self.logger = logger
        registry = NodeRegistry(node, dataDirectory, logger: logger)
        view = node.clusterAtStart
        finishKeeper = FinishKeeper(self, dataDirectory)
    }

    // MARK: Life

    /// Opens the peer port and finds the other nodes. `kept` is the roster on disk. Without `secrets`, peers are not
    /// authenticated. Call it on the first loop.
    package func start(saved: Roster?, formerPeers: [RosterNode], claim: PortClaim, secrets: PeerSecrets?) throws {
        let shell = ClusterShell(
            loop: loop, own: node.identity.peer, file: view.snapshot.roster, saved: saved, formerPeers: formerPeers,
            settings: node.settings.membership, observer: self)
        let links = try PeerLinks(
            loop: loop, claim: claim, secrets: secrets?.texts, own: node.identity.peer.id
        ) { [unowned shell] in shell.linkInput($0) }
        // A peer needs no token, so any local program could otherwise join a single node and read its data.
        links.admitsWithoutSecret = { [unowned self] in
            LoopParts.of(loop).access.isUnguarded || node.settings.insecure
        }
        self.shell = shell
        self.links = links
        enforceRegistry()
        shell.start(links)
    }

    /// Starts a node that has no peer port, as in `tribe dev`. Its cluster of one never changes.
    package func startAlone() {
        changed(view.snapshot, [], rosterChanged: false)
    }

    /// See `LinkTable.incompatiblePeers`.
    package var incompatiblePeers: [NodeID] { shell?.incompatiblePeers ?? [] }

    /// See `LinkTable.version(of:)`.
    package func linkVersion(of peer: NodeID) -> UInt16? { shell?.version(of: peer) }

    /// After a restore, refuses the peers that the roster does not list. They may be the lost cluster, whose roster is
    /// newer and whose data is older. So does a node without a data directory, which cannot be part of a cluster.
    func enforceRegistry() { shell?.acceptsIntroductions = dataDirectory != nil && registry.view.lastRestore == nil }

    /// Applies reloaded secrets.
    package func adopt(_ secrets: PeerSecrets?) {
        guard let links, let secrets else { return }
        do throws(TLSError) {
            try links.replaceSecrets(secrets.texts)
        } catch {
            logger.warning(
                "the new secrets could not be used: the old ones stay in force", metadata: ["reason": "\(error)"])
        }
    }

    /// The statistics of each link. Empty if this node is alone.
    var linkStatistics: [(peer: NodeID, kind: LinkKind, statistics: LinkStatistics)] { shell?.linkStatistics ?? [] }

    /// Sends messages to other nodes, in order.
    package func send(_ messages: [PeerMessage]) { shell?.send(messages) }

    /// Called once this node is out of the roster and has handed over all its data.
    func depart() { shell?.depart() }

    /// Tells the other nodes that this one is leaving, then calls `completion`.
    package func leave(completion: @escaping () -> Void) {
        watch?.close()
        replication?.close()
        guard let shell else { return completion() }
        shell.leave()
        shell.close(whenClosed: completion)
    }

    /// Reports how late this loop's timer was.
    func lag(_ lateness: Interval) { shell?.lag(lateness) }

    // MARK: Settings

    package func adopt(_ settings: MembershipSettings) { shell?.adopt(settings) }

    /// Decides on the roster of a reloaded settings file. Returns nil if it takes effect without a ruling.
    package func read(_ roster: Roster) -> RosterKeeper.Outcome? { shell?.read(roster) }

    /// Calls `completion` when `roster`, or a newer one, is in force, or with the reason why it is not.
    package func whenInForce(_ roster: Roster, completion: @escaping (_ failure: String?) -> Void) {
        loop.assertInLoop()
        guard let shell else {
            publish(view.snapshot.with(roster), rosterChanged: roster.version != view.snapshot.roster.version)
            return completion(nil)
        }
        shell.whenInForce(roster.version, completion: completion)
    }

    // MARK: Publishing

    /// Publishes a new snapshot to every loop, with the events since the previous one.
    func publish(_ snapshot: ClusterSnapshot, members: [MemberEvent] = [], rosterChanged: Bool = false) {
        loop.assertInLoop()
        let time = loop.now
        var events: [ClusterEventLog.Entry] = []
        if rosterChanged { events.append(.init(number: number(), snapshot.roster, time: time)) }
        for event in members { events.append(.init(number: number(), event, time: time)) }
        for (condition, text) in conditionsChanged {
            events.append(.init(number: number(), condition, text: text, time: time))
        }
        conditionsChanged = []

        view.snapshot = snapshot
        view.versions = view.versions.filter { snapshot.roster[$0.key] != nil }
        spread(events)

        guard rosterChanged else { return }
        node.live.adopt(snapshot.roster)
        let hosts = snapshot.roster.hostNames
        for loop in node.loopSet.loops {
            loop.executeHereOrThere { LoopParts.of(loop).adopt(hosts: hosts) }
        }
    }

    /// Publishes the state of the partitions to every loop.
    func publish(_ partitions: PartitionSummary, _ progress: MigrationProgress.News?) {
        loop.assertInLoop()
        view.partitions = partitions
        spread(progress.map { [.init(number: number(), $0, time: loop.now)] } ?? [])
    }

    /// Allocates the next event number.
    private func number() -> UInt64 {
        eventCount += 1
        return eventCount
    }

    func note(version: String, of id: NodeID) {
        guard view.versions[id] != version else { return }
        view.versions[id] = version
        spread([])
    }

    private func spread(_ events: [ClusterEventLog.Entry]) {
        loop.assertInLoop()
        let view = view
        for loop in node.loopSet.loops {
            loop.executeHereOrThere { LoopParts.of(loop).cluster.adopt(view, events) }
        }
        registry.peers?.clusterChanged()
        registry.reconcileCopyMark()
        node.services.enterEach { $0.clusterChanged(view) }
    }

    // MARK: Asking and answering

    /// Sends another node the question's byte followed by `body`, at most `RequestTable.payloadMax` bytes in all. The
    /// answer is nil if none arrives within `time`, and empty if the node does not know the question.
    package func ask(
        _ id: NodeID, _ question: PeerQuestion, _ body: [UInt8] = [], time: Interval = answerTime,
        completion: @escaping ([UInt8]?) -> Void
    ) {
        ask(id, payload: question.payload + body, time: time, completion: completion)
    }

    /// The same, for a payload that begins with the question's byte.
    package func ask(_ id: NodeID, payload: [UInt8], time: Interval, completion: @escaping ([UInt8]?) -> Void) {
        guard let shell else { return completion(nil) }
        shell.ask(id, payload, time: time, completion: completion)
    }

    /// Answers another node's question. The answer is empty if this node does not know the question.
    private func answer(_ payload: [UInt8], from peer: PeerIdentity, completion: @escaping ([UInt8]) -> Void) {
        loop.assertInLoop()
        let question = PeerQuestion(payload: payload)
        if let question, let service = node.services.service(answering: question) {
            let completion = LoopBound(completion, on: loop)
            return service.assumeIsolated { service in
                service.answer(question, Array(payload.dropFirst()), from: peer) { completion.value($0) }
            }
        }

        switch question {
        case .figures: gatherOwnFigures { completion($0.bytes) }
        case .drain: completion([drain(true).rawValue])
        case .undrain: completion([drain(false).rawValue])
        case .registry: completion(registry.answer(Array(payload.dropFirst())))
        case .clock, .invalidate, .breakers, .metrics, .jobs, .workers, .scripts, .hotKeys, .subscribers,
            .move, .keyCount, .slowCommands, .receivers, .arrival, nil:
            completion([])
        }
    }

    private func gatherOwnFigures(completion: @escaping (NodeFigures) -> Void) {
        let box = LoopBound(completion, on: loop)
        loop.run { [node, loop] in
            let figures = await NodeFigures.gather(node, on: loop)
            box.value(figures)
        }
    }

    /// Asks a member that has become alive for its version.
    func requestVersion(_ id: NodeID) {
        loop.assertInLoop()
        guard view.snapshot[id]?.isPresent == true, id != view.snapshot.own.id else { return }
        ask(id, .figures) { [self] answer in
            if let figures = answer.flatMap({ NodeFigures(bytes: $0) }) { note(version: figures.version, of: id) }
        }
    }
}

extension NodeCluster: ClusterObserver {
    package func saveRoster(
        _ roster: Roster, departing: [RosterNode], completion: @escaping (_ failure: String?) -> Void
    ) {
        guard let dataDirectory else { return completion(nil) }
        loop.offload {
            do throws(HostFile.Failure) {
                try dataDirectory.save(roster, departing: departing)
                return String?.none
            } catch {
                return "\(error)"
            }
        } completion: {
            completion($0)
        }
    }

    package func forgetDepartures() {
        if let dataDirectory { loop.offload(dataDirectory.forgetDepartures) {} }
    }

    package func changed(_ snapshot: ClusterSnapshot, _ events: [MemberEvent], rosterChanged: Bool) {
        replication?.adopt(snapshot)
        if rosterChanged { departIfRemoved(by: snapshot.roster) }
        publish(snapshot, members: events, rosterChanged: rosterChanged)

        for event in events {
            log(event)
            if event.state == .alive {
                refusals.forget(event.id)
                requestVersion(event.id)
            }
        }

        guard rosterChanged else { return }
        logger.info(
            "roster in force",
            metadata: [
                "generation": "\(snapshot.roster.generation)",
                "nodes": "\(snapshot.roster.nodes.map(\.id.text).joined(separator: ","))",
            ])
    }

    private func log(_ event: MemberEvent) {
        let level: Logger.Level = event.state == .suspect || event.state == .unreachable ? .warning : .info
        logger.log(
            level: level, "member \(event.state.phrase)",
            metadata: ["member": "\(event.id)", "before": "\(event.previous.word)", "cause": "\(event.cause.phrase)"])
    }

    package func condition(_ condition: ClusterCondition, text: String?) {
        guard conditionsKnown[condition] != text else { return }
        conditionsKnown[condition] = text
        conditionsChanged.append((condition, text))
        if let text {
            logger.warning("condition", metadata: ["condition": "\(condition.rawValue)", "detail": "\(text)"])
        } else {
            logger.info("condition has ended", metadata: ["condition": "\(condition.rawValue)"])
        }
    }

    package func handleRequest(by peer: PeerIdentity, _ payload: [UInt8], completion: @escaping ([UInt8]) -> Void) {
        answer(payload, from: peer) { completion($0) }
    }

    package func handlePeerMessage(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity) {
        node.services.service(taking: type)?.handlePeerMessage(type, payload, from: peer)
    }

    package func handleUnsent(_ type: FrameType, _ payload: [UInt8], to peer: NodeID) {
        node.services.service(taking: type)?.assumeIsolated { $0.handleUnsent(type, payload, to: peer) }
    }

    package func handleLinkLost(_ peer: NodeID) {
        node.services.enterEach { $0.handleLinkLost(peer) }
    }

    package func handleReconnect(_ peer: NodeID) {
        node.services.enterEach { $0.handleReconnect(peer) }
    }

    package func rejected(_ node: NodeID?, _ rejection: LinkRejection) {
        guard let repeats = refusals.note(node, rejection, at: loop.monotonicNow) else { return }
        var metadata: Logger.Metadata = [
            "peer": "\(node?.text ?? "unknown")", "reason": "\(rejection.detail)",
        ]
        if repeats > 0 { metadata["repeats"] = "\(repeats)" }
        logger.warning(rejection.isByPeer ? "refused by a peer" : "peer refused", metadata: metadata)
    }
}
