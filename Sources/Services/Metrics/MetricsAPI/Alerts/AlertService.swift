package import Cluster
package import Host
import Logging
package import Reactor
package import Settings
package import Web

/// Watches the figures of the cluster and tells people when something is wrong.
///
/// One node evaluates: the living member with the lowest id, in a split one on each side. Everything it knows of alerts
/// is in the registry, where the next one finds it.
package actor AlertService: NodeService {
    package nonisolated let loop: EventLoop
    private let logger: Logger
    private var settings: AlertSettings
    /// From the last sound reading of `alerts.slackWebhookFile`.
    private var slackURL: String?
    private let clusterName: String
    /// Nil until the node runs.
    private var node: NodeContext?
    private var cluster: NodeCluster?
    private var client: HTTPClient?
    private var evaluation: LoopTimer?
    /// Attempts to send again.
    private var retry: LoopTimer?
    /// Ends the wait of an evaluation for the registry.
    private var patience: LoopTimer?

    private var memory = AlertMemory()
    private var targets: [AlertTarget] = []
    private var queues: [String: AlertQueue] = [:]
    private var isEvaluating = false
    private var evaluationsEnded = 0
    /// The rules have changed while an evaluation was under way.
    private var isDue = false
    /// The versions of the rules and silences in the last evaluation.
    private var versions: [RegistryVersion] = []
    private var heartbeatAt = MonotonicTime.zero

    /// The registry keys of alerts that fire.
    package static let statePrefix = Alert.prefix

    private static let interval = Interval.seconds(10)
    private static let heartbeatInterval = Interval.minutes(1)
    /// A node that has just returned answers before it has opened its queues. For this long, a missing series does not
    /// end an alert.
    private static let settlingTime = Interval.seconds(8)
    /// Until the registries of two nodes are alike, about.
    private static let comparingTime = Interval.milliseconds(100)
    /// Messages wait this long for the registry, since a disk that hangs must not stop them.
    private static let storeTimeMax = Interval.seconds(2)

    package init(_ start: ServiceStart) {
        loop = start.loopSet.loops[0]
        logger = start.logger
        settings = start.settings.alerts
        clusterName = start.settings.cluster
    }

    package func start(_ node: NodeContext, _ cluster: NodeCluster) {
        self.node = node
        self.cluster = cluster
        client = HTTPClient(loop: loop)
        retry = LoopTimer(loop: loop) { [unowned self] in send() }
        patience = LoopTimer(loop: loop) { [unowned self] in endEvaluation() }
        let evaluation = LoopTimer(loop: loop) { [unowned self] in evaluate() }
        evaluation.start(after: Self.interval, every: Self.interval)
        self.evaluation = evaluation
    }

    package func adopt(_ settings: NodeSettings) { self.settings = settings.alerts }

    package func adopt(slackURL: String?) { self.slackURL = slackURL }

    package func drain() {
        evaluation?.close()
        retry?.close()
        patience.take()?.close()
        evaluation = nil
        retry = nil
    }

    package func stop() {
        client?.close()
    }

    /// A new rule counts at once.
    package func registryChanged(_ view: RegistryView) {
        let versions = view.entries(prefix: "alerts/").map(\.version)
        guard versions != self.versions else { return }
        self.versions = versions
        evaluateSoon()
    }

    /// So does the end of the node that evaluated before.
    package func clusterChanged(_ view: ClusterView) {
        var present: [NodeID: BootID] = [:]
        for member in view.snapshot.members where member.isPresent { present[member.id] = member.identity?.boot }
        let wasEvaluator = memory.isEvaluator
        let isEvaluator = Self.evaluator(in: view) == view.snapshot.own.id
        memory.adopt(present, isEvaluator: isEvaluator, at: loop.monotonicNow)
        guard isEvaluator != wasEvaluator else { return }
        queues = [:]
        if isEvaluator { evaluateSoon() }
    }

    private func evaluateSoon() {
        if isEvaluating { isDue = true } else { evaluation?.start(after: .zero, every: Self.interval) }
    }

    /// Nil: this node does not know the others yet.
    static func evaluator(in view: ClusterView) -> NodeID? {
        guard view.snapshot.isJoined else { return nil }
        return view.snapshot.members.filter(\.isPresent).map(\.id).min()
    }

    private var isEvaluator: Bool {
        guard let cluster else { return false }
        return Self.evaluator(in: cluster.view) == cluster.view.snapshot.own.id
    }

    // MARK: Evaluating

    private func evaluate() {
        guard let node, let cluster, !isEvaluating, isEvaluator else { return }
        // A node that was away still has the alerts of that time, and would tell of their end again.
        guard cluster.registry.peers?.isComparing != true else {
            evaluation?.start(after: Self.comparingTime, every: Self.interval)
            return
        }
        isEvaluating = true
        let targets = AlertTarget.all(of: settings, slackURL: slackURL)
        for target in targets where !self.targets.contains(target) { queues[target.name]?.resetFailures() }
        queues = queues.filter { name, _ in targets.contains { $0.name == name } }
        self.targets = targets
        loop.run { await self.evaluateRules(Metrics.of(node).figures(), node, cluster) }
    }

    private func evaluateRules(_ answers: ClusterFigures, _ node: NodeContext, _ cluster: NodeCluster) {
        let now = Moment(monotonic: loop.monotonicNow, wall: loop.now)
        let view = cluster.registry.view
        var random = SystemRandom()
        let isSettled = now.monotonic >= memory.membersChangedAt + Self.settlingTime
        let isOneSilent = answers.missing.contains { cluster.view.snapshot[$0]?.isPresent == true }
        let stalled = StalledKeys(answers.families, answers.details)
        let input = AlertBook.Input(
            rules: AlertDocument.rules(in: view).map(\.rule),
            figures: memory.figures.read(answers.families, cluster.view.snapshot.members),
            sources: Set(answers.nodes.keys), details: answers.details + stalled.alertDetails(answers.families),
            isComplete: answers.missing.isEmpty && answers.hasAllQueues && isSettled,
            lacksMember: answers.missing.contains { cluster.view.snapshot[$0]?.state != .left },
            steadyTime: isOneSilent ? .zero : now.monotonic.since(memory.membersChangedAt),
            silences: AlertDocument.silences(in: view),
            targets: targets.map(\.name),
            urlHashes: Dictionary(uniqueKeysWithValues: targets.map { ($0.name, $0.urlHash) }),
            repeatInterval: settings.repeatInterval,
            message: UUIDText.v4(using: &random).text, own: node.identity.peer.id, now: now)

        let ended = evaluationsEnded
        patience?.start(after: Self.storeTimeMax)
        store(memory.book.evaluate(input, AlertDocument.alerts(in: view))) { [self] in
            if evaluationsEnded == ended { endEvaluation() }
        }
    }

    private func endEvaluation() {
        patience?.stop()
        evaluationsEnded += 1
        isEvaluating = false
        send()
        sendHeartbeat()
        if isDue {
            isDue = false
            evaluateSoon()
        }
    }

    /// Writes to the registry; `completion` is called when it is there.
    private func store(_ directives: [AlertBook.Directive], completion: @escaping () -> Void = {}) {
        guard let cluster, !directives.isEmpty else { return completion() }
        let before = Dictionary(grouping: AlertDocument.alerts(in: cluster.registry.view), by: \.key)
        var changes: [(key: String, value: [UInt8]?)] = []
        for directive in directives {
            let (alert, value): (Alert, [UInt8]?) =
                switch directive {
                case .store(let alert): (alert, alert.json)
                case .remove(let alert): (alert, nil)
                }
            log(alert, isGone: value == nil, before: before[alert.key]?.first)
            changes.append((alert.registryKey, value))
        }
        cluster.registry.change(changes, by: "tribe") { [logger] outcome in
            if case .refused(let refusal) = outcome {
                logger.error("an alert could not be stored", metadata: ["reason": "\(refusal)"])
            }
            completion()
        }
    }

    private func log(_ alert: Alert, isGone: Bool, before: Alert?) {
        let wasFiring = before.map { $0.endedAt == nil } ?? false
        let isFiring = !isGone && alert.endedAt == nil
        guard wasFiring != isFiring else { return }
        var metadata: Logger.Metadata = ["rule": "\(alert.key.rule)", "summary": "\(alert.summary)"]
        for label in alert.key.labels { metadata["label.\(label.name)"] = "\(label.value)" }
        if isFiring { metadata["value"] = "\(alert.value)" }
        logger.log(level: isFiring ? .warning : .info, isFiring ? "alert" : "alert is over", metadata: metadata)
    }

    // MARK: Sending

    /// Sends what the registry says is owed. Each target has its own queue, so that none waits for another.
    private func send() {
        guard let cluster, isEvaluator else { return }
        let alerts = AlertDocument.alerts(in: cluster.registry.view)
        for target in targets {
            let messages = AlertBook.messages(for: target.name, in: alerts, quotesErrors: settings.sendsErrorText)
            for message in messages.flatMap(target.parts) {
                queues[target.name, default: AlertQueue()].add(message)
            }
            send(to: target)
        }
    }

    private func send(to target: AlertTarget) {
        guard let client, let node, let message = queues[target.name]?.next(now: loop.monotonicNow) else { return }
        client.send(target.request(message, from: sender(node))) { [self] outcome in
            let now = loop.monotonicNow
            let answer = AlertQueue.Answer(outcome)
            if let failure = outcome.alertFailure(at: target.url) {
                let isDropped = if case .rejected = answer { true } else { false }
                let rules = Set(message.items.map(\.key.rule)).sorted().joined(separator: ", ")
                logger.warning(
                    isDropped
                        ? "an alert notification was refused and dropped" : "an alert notification was not delivered",
                    metadata: ["by": "\(target.name)", "rules": "\(rules)", "reason": "\(failure)"])
            }
            if let sent = queues[target.name]?.finish(answer, now: now) {
                store(AlertBook.markDelivered(sent, to: target.name, AlertDocument.alerts(in: cluster?.registry.view)))
                send(to: target)
            } else if let wait = queues.values.filter(\.isRetrying).map(\.pausedUntil).filter({ $0 > now }).min() {
                retry?.start(after: wait.since(now))
            }
        }
    }

    private func sender(_ node: NodeContext) -> AlertMessage.Sender {
        let rules = cluster.map { AlertDocument.rules(in: $0.registry.view) } ?? []
        return AlertMessage.Sender(
            cluster: clusterName, url: "\(node.settings.tls.files == nil ? "http" : "https")://\(node.httpAddress)/",
            series: Dictionary(uniqueKeysWithValues: rules.map { ($0.rule.id, $0.rule.series) }))
    }

    package func gatherMetrics() -> [MetricFamily] { [failingTargets, restarts] }

    private var restarts: MetricFamily {
        var family = MetricFamily(
            MetricName.memberRecentRestarts, .gauge, "Restarts of a member that others saw in the last 15 minutes.",
            merging: .highest)
        for member in cluster?.view.snapshot.members ?? [] {
            family.add(memory.restartCount(of: member.id, at: loop.monotonicNow), ("member", member.id.text))
        }
        return family
    }

    private var failingTargets: MetricFamily {
        var family = MetricFamily(
            MetricName.alertTargetFailing, .gauge, "1 while alerts do not reach a target, else 0.", merging: .highest)
        for target in targets {
            let isBroken = queues[target.name]?.isBroken(now: loop.monotonicNow) ?? false
            family.add(isBroken ? 1 : 0, ("target", target.name))
        }
        return family
    }

    /// Tells whoever watches this watcher that alerts are evaluated and messages get out.
    private func sendHeartbeat() {
        let now = loop.monotonicNow
        let isFailing = queues.values.contains { $0.isRetrying || $0.isBroken(now: now) }
        guard let url = settings.heartbeatURL, now >= heartbeatAt, !isFailing else { return }
        heartbeatAt = now + Self.heartbeatInterval
        var request = HTTPTransfer.Request("GET", url)
        request.alias = "alerts.heartbeatURL"
        request.timeout = AlertTarget.answerTime
        request.bodyMax = AlertTarget.answerBytesMax
        request.cutsLongBody = true
        client?.send(request) { [logger] outcome in
            guard let failure = outcome.alertFailure(at: url) else { return }
            logger.warning("the heartbeat request failed", metadata: ["reason": "\(failure)"])
        }
    }

    // MARK: Testing

    /// The result of a test message to one target. `failure` is nil if the target accepted it.
    typealias TestResult = (target: String, failure: String?)

    /// Sends an alert to each target at once, within the time that a request has, and then its end, so that no incident
    /// stays open. `completion` is called on the first loop.
    func sendTestAlert(by author: String, completion: @escaping @Sendable ([TestResult]) -> Void) {
        guard let node, let client else { return completion([]) }
        var random = SystemRandom()
        let messages = [Alert.Notice.Kind.firing, .resolved].map { kind in
            AlertMessage(test: UUIDText.v4(using: &random).text, kind, by: author, node.identity.peer.id, loop.now)
        }
        let sender = sender(node)
        let targets = AlertTarget.all(of: settings, slackURL: slackURL)
        let results = Collected<TestResult>(from: targets.count) { completion($0.sorted { $0.target < $1.target }) }
        for target in targets {
            var request = target.request(messages[0], from: sender)
            request.timeout = Self.testTime
            client.send(request) { [self] outcome in
                let failure = outcome.alertFailure(at: target.url)
                if failure == nil {
                    queues[target.name]?.resetFailures()
                    client.send(target.request(messages[1], from: sender)) { _ in }
                }
                results.add([(target.name, failure)])
            }
        }
    }

    /// Milliseconds.
    private static let testTime = 4_000
}
