package import Cluster
package import Host
import MetricsEngine
package import Reactor
package import Settings
package import Web

/// What applications report, the figures of the whole cluster, and its health.
package final class MetricsService: NodeService, @unchecked Sendable {
    // Used on the first loop only; handlers of other loops go there.

    private let loop: EventLoop
    /// Seeds the hashes of users: the same on all nodes, or one user would count once for each.
    let userSeed: UInt64
    private var store: ApplicationMetrics
    private var shelf = DocumentShelf()
    private var cacheReads = CacheReads()
    /// Nil until the node runs.
    private var node: NodeContext?
    private var watch: LoopTimer?
    /// Of the last second. Nil until the first look.
    private var latestHealth: Health?
    /// Of the last second, if somebody watched.
    private var latestDocument: String?
    let live: LiveStreams
    private let timeline: TimelineKeeper
    private let disk: DiskWatch

    package static let questions: [PeerQuestion] = [.metrics]
    /// Milliseconds between two looks at the cluster's health.
    static let watchInterval: UInt64 = 1_000

    package init(_ start: ServiceStart) {
        loop = start.group.loops[0]
        live = LiveStreams(start.group, start: start.identity.boot.rawValue)
        timeline = TimelineKeeper(start)
        disk = DiskWatch(loop: loop, path: start.dataDirectory?.path)
        userSeed = start.settings.placementSeed.rawValue
        store = ApplicationMetrics(seriesMax: Self.seriesMax(start.settings))
    }

    package func start(_ node: NodeContext, _ cluster: NodeCluster) {
        self.node = node
        timeline.start()
        let timer = LoopTimer(loop: loop) { [unowned self] in look(forViewers: live.isWatched) {} }
        timer.start(after: Self.watchInterval, every: Self.watchInterval)
        watch = timer
    }

    package func adopt(_ settings: NodeSettings) { store.seriesMax = Self.seriesMax(settings) }

    package func drain() { live.end() }

    package func stop(completion: @escaping () -> Void) {
        watch?.close()
        timeline.stop(completion: completion)
    }

    private static func seriesMax(_ settings: NodeSettings) -> Int { min(settings.seriesMax, seriesCeiling) }

    private var now: Moment { Moment(monotonic: loop.monotonicNow, wall: loop.now) }

    // MARK: What applications report

    /// Counts `events` and calls `completion` on `home`: what is acknowledged is in the figures. From `home`.
    func record(_ events: [ApplicationEvent], from home: EventLoop, completion: @escaping @Sendable () -> Void) {
        loop.executeHereOrThere { [self] in
            let now = now
            for event in events { store.record(event, at: now) }
            home.executeHereOrThere(completion)
        }
    }

    // MARK: Health

    /// As it was found within the last second. From any loop; `completion` is called on the first.
    func health(completion: @escaping @Sendable (Health) -> Void) {
        loop.executeHereOrThere { [self] in
            if let latestHealth { return completion(latestHealth) }
            look(forViewers: false) { [self] in if let latestHealth { completion(latestHealth) } }
        }
    }

    /// How the cluster is, as a `LiveDocument` of the last second. From any loop; `completion` is called on the first.
    func liveDocument(completion: @escaping @Sendable (String) -> Void) {
        loop.executeHereOrThere { [self] in
            if live.isWatched, let latestDocument { return completion(latestDocument) }
            look(forViewers: true) { [self] in if let latestDocument { completion(latestDocument) } }
        }
    }

    /// Gathers the figures of all nodes, judges them, and tells those who watch.
    private func look(forViewers: Bool, completion: @escaping @Sendable () -> Void) {
        loop.assertInLoop()
        guard let node else { preconditionFailure("health of a node that has not started") }
        disk.maybeMeasure()
        ClusterFigures.gather(node, parts: forViewers ? .users : []) { [self] figures in
            let health = Health(figures)
            latestHealth = health
            timeline.record(figures, health)
            if forViewers {
                let parts = LoopParts.of(loop)
                let document = LiveDocument(
                    figures: figures, health: health, view: parts.cluster.view, registry: parts.registry.view,
                    time: loop.now)
                var json = JSONWriter(capacity: 8_192)
                document.write(to: &json)
                let text = String(decoding: json.bytes, as: UTF8.self)
                latestDocument = text
                if live.isWatched { live.send(text) }
            }
            completion()
        }
    }

    /// What plots show, as JSON. From any loop; `completion` is called on the first.
    func timeline(of range: TimelineRange, completion: @escaping @Sendable ([UInt8]) -> Void) {
        loop.executeHereOrThere { [self] in timeline.plot(of: range, completion: completion) }
    }

    /// See `TimelineKeeper.history`. From any loop.
    func history(of line: String, from time: UInt64?, completion: @escaping @Sendable ([HistoryPoint]) -> Void) {
        loop.executeHereOrThere { [self] in timeline.history(of: line, from: time, completion: completion) }
    }

    // MARK: Figures

    /// This node's own. On the first loop.
    func report(_ parts: NodeReport.Parts, completion: @escaping (NodeReport) -> Void) {
        loop.assertInLoop()
        guard let node else { return completion(NodeReport()) }
        let others = node.services.all.filter { $0 !== self }
        let families = FamilyCollector(of: others.count) { [self] families in
            cacheReads.note(families, at: now.monotonic / 1_000)
            var report = NodeReport()
            report.vitals = vitals
            report.application = store.figures(at: now)
            report.families = families
            if parts.contains(.series) { report.series = store.allSeries }
            completion(report)
        }
        for (index, service) in others.enumerated() { service.gather(on: loop) { families.add($0, at: index) } }
    }

    private var vitals: NodeVitals {
        NodeVitals(
            residentBytes: HostProcess.residentBytes, memoryLimit: HostProcess.memoryLimit,
            cacheHits: cacheReads.lastMinute.hits, cacheMisses: cacheReads.lastMinute.misses, disk: disk.space)
    }

    package func gather(on home: EventLoop, completion: @escaping @Sendable ([MetricFamily]) -> Void) {
        loop.executeHereOrThere { [self] in
            let families =
                ApplicationFamilies(store.figures(at: now), store.allSeries).all
                + [ClusterFigures.memory(vitals.memoryUsage)]
            home.executeHereOrThere { completion(families) }
        }
    }

    // MARK: Documents

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity, completion: @escaping ([UInt8]) -> Void
    ) {
        loop.assertInLoop()
        switch shelf.answer(payload) {
        case nil: completion([])
        case .page(let page): completion(page)
        case .new(let request):
            make(request) { [self] document in completion(document.map { shelf.firstPage(of: $0) } ?? []) }
        }
    }

    /// What this node has to say to `request`; nil: it makes no sense. On the first loop.
    func make(_ request: MemberDocuments.Request, completion: @escaping ([UInt8]?) -> Void) {
        var writer = WireWriter()
        switch request.kind {
        case .report:
            let parts = NodeReport.Parts(rawValue: request.argument.first ?? 0)
            return report(parts) { completion($0.bytes(parts)) }
        case .errors: ErrorGroup.write(store.errorGroups, to: &writer)
        case .activity: store.activity(at: now).write(to: &writer)
        case .history:
            guard let selection = HistorySelection(request.argument) else { return completion(nil) }
            HistoryPoint.write(store.history(of: selection, at: now), to: &writer)
        }
        completion(writer.bytes)
    }
}

/// Waits for the figures of all services, and keeps them in order. Used on the first loop.
private final class FamilyCollector: @unchecked Sendable {
    // Services call back on the loop that asked them.

    private var oneLoop = OneLoop()
    private var families: [[MetricFamily]]
    private var missing: Int
    private let completion: ([MetricFamily]) -> Void

    init(of count: Int, completion: @escaping ([MetricFamily]) -> Void) {
        families = Array(repeating: [], count: count)
        missing = count
        self.completion = completion
    }

    func add(_ more: [MetricFamily], at index: Int) {
        oneLoop.assertSame()
        families[index] = more
        missing -= 1
        if missing == 0 { completion(families.flatMap(\.self)) }
    }
}
