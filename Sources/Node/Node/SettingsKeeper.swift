import CacheAPI
import CacheEngine
import Cluster
import Host
import Logging
import Reactor
import Settings
import Web

/// Keeps the settings that are in force, and reads them anew when it is told to, or when a file of theirs has changed.
///
/// On the first loop of the node; files are read in libuv's pool. One reading at a time: who asks meanwhile gets the
/// next one, which sees what he has written.
final class SettingsKeeper: @unchecked Sendable {
    // Used on the first loop only; other threads at most carry the reference back to it.

    private let node: NodeContext
    private let server: HTTPServer
    let tls: NodeTLS
    private let reader: SettingsReader
    private let logger: Logger
    private var settings: NodeSettings
    private(set) var contents: String?
    /// The first error of the last reading.
    private(set) var rejection: SettingError?
    /// The generation that added the second node. The file watch usually reads it before `tribe reload` asks.
    private var grownGeneration: Int?
    /// The last change that the file watch has applied. It usually comes before the `tribe reload` that asks about it.
    private var unreported: [String] = []
    /// The files of the settings in force.
    private var paths: [String]
    private var isReading = false
    /// Those who wait for a reading that has not begun, and why.
    private var waiting: [(cause: String, completion: @Sendable (ReloadReport) -> Void)] = []
    /// Nil: closed.
    private var watch: LoopFileWatch?
    private var settling: LoopTimer?

    /// How often files are looked at, and how long one must have been quiet, so that none is read half written.
    private static let watchInterval = Interval.milliseconds(250)
    private static let quietTime = Interval.milliseconds(100)

    private var loop: EventLoop { node.loopSet.loops[0] }
    private var cluster: NodeCluster { LoopParts.of(loop).nodeCluster }

    /// Watches from now on. On the first loop.
    init(
        _ reading: SettingsReading, _ reader: SettingsReader, node: NodeContext, server: HTTPServer, tls: NodeTLS,
        logger: Logger
    ) {
        self.node = node
        self.server = server
        self.tls = tls
        self.reader = reader
        self.logger = logger
        settings = node.settings
        // As it was asked for: it may be lower for want of descriptors.
        settings.limits.connections = reading.settings.limits.connections
        contents = reading.contents
        paths = reading.stamps.map(\.path)
        startWatch(since: reading.stamps)
    }

    /// Reads the settings anew and puts in force what may change; `completion` is called on the first loop.
    func reload(cause: String, completion: @escaping @Sendable (ReloadReport) -> Void) {
        loop.assertInLoop()
        waiting.append((cause, completion))
        if !isReading { read() }
    }

    /// A reload whose report also has the last change that nobody was told of.
    func reloadOnRequest(completion: @escaping @Sendable (ReloadReport) -> Void) {
        reload(cause: "requested over HTTP") { [self] report in
            var report = report
            if report.applied.isEmpty { report.applied = unreported }
            unreported = []
            completion(report)
        }
    }

    /// Closes its handles.
    func close() {
        watch.take()?.close()
        settling?.close()
        settling = nil
    }
}

extension SettingsKeeper {
    /// `former` stamps the files of the settings in force.
    private typealias Fresh = (reading: SettingsReading, files: NamedFiles?, former: [FileStamp])

    private func read() {
        let asked = waiting
        waiting = []
        guard !asked.isEmpty else { return }
        isReading = true
        let reader = reader
        let hasValidCertificate = (tls.timeLeft ?? 0) > 0
        loop.offload { [paths] in
            let former = paths.map(FileStamp.init)
            var reading = reader.read()
            guard reading.errors.isEmpty else { return Fresh(reading, nil, former) }
            do throws(SettingErrors) {
                let files = try NamedFiles(of: reading, reader.sources, hasValidCertificate: hasValidCertificate)
                return Fresh(reading, files, former)
            } catch {
                reading.errors = error.all
                return Fresh(reading, nil, former)
            }
        } completion: { [self] fresh in
            adopt(fresh) { [self] report in
                isReading = false
                log(report, cause: asked[0].cause)
                for one in asked { one.completion(report) }
                read()
            }
        }
    }

    /// Puts in force what was read, the roster too, or nothing; then calls `completion`.
    private func adopt(_ fresh: Fresh, completion: @escaping (ReloadReport) -> Void) {
        let clusterGeneration = cluster.view.snapshot.roster.generation
        var change = SettingsChange(
            from: settings, contents: contents, to: fresh.reading, reader.sources, memoryMax: node.cache.memoryMax,
            clusterGeneration: clusterGeneration)
        let roster = Roster(of: change.settings, own: node.identity.peer.id)
        let hasFile = reader.sources.file != nil
        if hasFile, !change.isRejected {
            change.applyRuling(cluster.read(roster), fresh.reading, reader.sources)
        } else if hasFile, fresh.reading.errors.isEmpty, fresh.reading.settings.generation <= clusterGeneration {
            // Refused already, and the cluster cannot take it over. It holds a condition until the file is mended.
            _ = cluster.read(Roster(of: fresh.reading.settings, own: node.identity.peer.id))
        }
        rejection = change.errors.first
        guard !change.isRejected else {
            // The cure may be in a file that only the rejected settings name.
            updateWatch(to: fresh.former + fresh.reading.stamps.filter { !paths.contains($0.path) })
            return completion(ReloadReport(change, generation: max(settings.generation, clusterGeneration)))
        }
        let former = settings
        settings = change.settings
        contents = change.contents
        putInForce(change.applied, former: former)
        fresh.files?.adopt(node, tls)
        paths = fresh.reading.stamps.map(\.path)
        updateWatch(to: fresh.reading.stamps)
        if roster.generation > clusterGeneration,
            former.roster != settings.roster || former.replicas != settings.replicas
        {
            node.audit("roster", by: "settings file") { [settings] json in
                json.member("generation", settings.generation)
                json.member("nodes", texts: settings.roster.map(\.id.text))
                json.member("replicas", settings.replicas)
            }
        }
        if former.roster.count <= 1, settings.roster.count > 1 { grownGeneration = settings.generation }
        let warnings = grownGeneration == settings.generation ? node.services.diagnostics.texts(.hindersGrowth) : []
        let report = ReloadReport(change, generation: settings.generation, warnings: warnings)
        guard hasFile else { return completion(report) }
        // It is on the disk first. If it cannot be kept, a condition says so, and the file is as good as not reloaded.
        cluster.whenInForce(roster) { _ in completion(report) }
    }

    /// Values from CONFIG SET stay in force, unless this reload changes the same setting.
    private func putInForce(_ changed: [Setting], former: NodeSettings) {
        guard !changed.isEmpty else { return }
        let keys = Set(changed.map(\.key))
        let isNew = keys.contains("limits.connections")
        let limits = NodeRuntime.fitConnections(settings.limits, node.descriptors, logger: isNew ? logger : nil)
        if isNew { node.live.clientsMax = limits.connections }
        if keys.contains(where: { $0.hasPrefix("membership") }) { cluster.adopt(settings.membership) }
        node.live.adopt(settings)
        server.adopt(limits)
        let adopted = settings
        node.services.enterEach { $0.adopt(adopted) }
        for loop in node.loopSet.loops {
            loop.executeHereOrThere { LoopParts.of(loop).adopt(adopted) }
        }
    }

    private func log(_ report: ReloadReport, cause: String) {
        var metadata: Logger.Metadata = ["cause": "\(cause)", "generation": "\(report.generation)"]
        guard report.errors.isEmpty else {
            metadata["faults"] = "\(report.errors.map(\.description).joined(separator: " | "))"
            return logger.warning("settings rejected: the old ones stay in force", metadata: metadata)
        }
        metadata["applied"] = "\(report.applied.joined(separator: " "))"
        metadata["needsRestart"] = "\(report.needsRestart.joined(separator: " "))"
        logger.info(report.isUnchanged ? "settings are already in force" : "settings reloaded", metadata: metadata)
        for warning in report.warnings where !report.isUnchanged { logger.warning("\(warning)") }
    }

    // MARK: Watching

    private func updateWatch(to stamps: [FileStamp]) {
        if let watch, watch.paths != stamps.map(\.path) { startWatch(since: stamps) }
    }

    private func startWatch(since stamps: [FileStamp]) {
        watch?.close()
        watch = LoopFileWatch(loop: loop, since: stamps, interval: Self.watchInterval) { [unowned self] in
            fileChanged()
        }
    }

    private func fileChanged() {
        if settling == nil {
            settling = LoopTimer(loop: loop) { [unowned self] in
                reload(cause: "a file has changed") { [self] in if !$0.applied.isEmpty { unreported = $0.applied } }
            }
        }
        settling?.start(after: Self.quietTime)
    }
}

/// The result of a reload, for the caller that requested it.
struct ReloadReport: Sendable {
    /// The generation of the settings in force.
    let generation: Int
    var applied: [String]
    let needsRestart: [String]
    /// None: nothing was refused.
    let errors: [SettingError]
    let warnings: [String]

    init(_ change: SettingsChange, generation: Int, warnings: [String] = []) {
        self.warnings = warnings
        self.generation = generation
        applied = change.applied.map(\.key)
        needsRestart = change.waiting.map(\.key)
        errors = change.errors
    }

    var isUnchanged: Bool { applied.isEmpty && needsRestart.isEmpty && errors.isEmpty }
}
