import Cluster
import JobEngine
import Logging
import Reactor

/// Stores the manifest, which says where each job partition's log began, and agrees on it with the other nodes. Used on
/// the first loop; `JobBootstrap` decides.
final class JobManifestKeeper {
    private var core: JobBootstrap
    private let folder: JobFolder
    private let loop: EventLoop
    private let logger: Logger
    private var random = LoopRandom()
    private var timer: LoopTimer?
    private var ticks = 0
    /// True if the last attempt to save the manifest failed.
    private var needsSave = false
    private(set) var linked: [NodeID] = []
    private var change: Change?
    /// The number of announcements of a new manifest that peers have not answered yet.
    private var telling = 0
    private let ask: (NodeID, [UInt8], @escaping ([UInt8]?) -> Void) -> Void
    /// Called after each attempt to save the manifest, and when a peer may have confirmed or outranked it.
    private let onChange: () -> Void
    /// Called with the id of a cluster's first manifest, which this node has drafted. The draft waits for the callback.
    var onFirstDraft: (UInt64, @escaping () -> Void) -> Void = { $1() }

    /// The time between two attempts to begin, or to learn that jobs have begun.
    private static let retryTime = Interval.seconds(1)
    /// Ticks before warning about missing nodes. Nodes that were started together are all up by then.
    private static let ticksUntilMissed = 10

    /// An operator's change that has not taken effect yet.
    private struct Change {
        let before: UInt32
        let end: MonotonicTime
        let completion: (Bool) -> Void
    }

    init(
        _ core: JobBootstrap, _ folder: JobFolder, loop: EventLoop, logger: Logger,
        ask: @escaping (NodeID, [UInt8], @escaping ([UInt8]?) -> Void) -> Void,
        onChange: @escaping () -> Void
    ) {
        self.core = core
        self.folder = folder
        self.loop = loop
        self.logger = logger
        self.ask = ask
        self.onChange = onChange
        timer = LoopTimer(loop: loop) { [unowned self] in tick() }
        timer?.start(after: Self.retryTime, every: Self.retryTime)
    }

    var manifest: JobManifest? { core.manifest }
    var isUnconfirmed: Bool { core.isUnconfirmed }
    var isRenamed: Bool { core.isRenamed }
    var missing: [NodeID] { core.missing }
    var outrankedBy: [NodeID] { core.outrankedBy }

    /// See `JobBootstrap.resolveRivals`.
    func resolveRivals(_ use: [NodeID: JobUse], holders: Set<NodeID>) {
        let directives = core.resolveRivals(use, holders: holders, at: loop.monotonicNow)
        if !directives.isEmpty { logger.info("this node never had a job of its own, and joins the cluster's jobs") }
        perform(directives)
    }

    func close() {
        timer?.close()
        timer = nil
    }

    private func tick() {
        if needsSave { saveRecord { _ in } }
        perform(core.advance(using: &random))
        ticks += 1
        endChange()

        if ticks == Self.ticksUntilMissed, !missing.isEmpty {
            let names = missing.map(\.text)
            logger.warning(
                "jobs have not begun: they wait until all nodes have been up together",
                metadata: [
                    "missing": "\(names.joined(separator: " "))",
                    "remedy": "start them, or run: \(JobNotices.beginning(without: missing))",
                ])
        }
    }

    func clusterChanged(_ roster: Roster, linked: [NodeID: NodeUID]) {
        self.linked = linked.keys.sorted()
        perform(core.changed(roster, linked: linked, using: &random))
    }

    /// Answers another node's question. The answer is empty if the question needs a newer version.
    func answer(_ payload: [UInt8], from node: NodeID, completion: @escaping ([UInt8]) -> Void) {
        guard let question = try? JobManifestQuestion(reading: payload.span) else { return completion([]) }
        let (answer, directives) = core.answer(question, from: node)
        guard directives.contains(.keep) else {
            perform(directives)
            return completion(answer.bytes)
        }
        saveRecord { completion($0 == nil ? answer.bytes : JobManifestAnswer.no.bytes) }
        perform(directives.filter { $0 != .keep })
    }

    /// Gives up on nodes at an operator's request; see `JobBootstrap.giveUp`. Calls `completion` once a new manifest is
    /// in force and all nodes have been told, or with false if none is in force after `time`. Only one such change can
    /// run at a time.
    func giveUp(
        _ nodes: Set<NodeID>, founders: [JobPartitionID: NodeID], logs: [JobPartitionID: UInt64] = [:], time: Interval,
        completion: @escaping (Bool) -> Void
    ) {
        guard change == nil else { return completion(false) }
        change = Change(before: manifest?.revision ?? 0, end: loop.monotonicNow + time, completion: completion)
        perform(core.giveUp(nodes, founders: founders, logs: logs, using: &random))
    }

    private func endChange() {
        guard let change else { return }
        let isInForce = (manifest?.revision ?? 0) > change.before
        guard (isInForce && telling == 0 && core.isSaved) || loop.monotonicNow >= change.end else { return }
        self.change = nil
        if !isInForce { core.stopGivingUp() }
        change.completion(isInForce)
    }

    private func perform(_ directives: [JobBootstrapDirective]) {
        for directive in directives {
            switch directive {
            case .keep:
                guard manifest == nil, let draft = core.record.draft else {
                    saveRecord { _ in }
                    continue
                }
                onFirstDraft(draft.id) { [self] in saveRecord { _ in } }
            case .ask(let node, let question):
                let tells = if case .begun = question { 1 } else { 0 }
                telling += tells
                ask(node, question.bytes) { [self] bytes in
                    telling -= tells
                    let answer = bytes.flatMap { try? JobManifestAnswer(reading: $0.span) }
                    perform(core.handleAnswer(node, question, answer, using: &random))
                    if core.isUnconfirmed || !core.outrankedBy.isEmpty { onChange() }
                    endChange()
                }
            case .changed:
                if let manifest { logger.info("jobs have begun", metadata: ["revision": "\(manifest.revision)"]) }
            }
        }
    }

    private func saveRecord(completion: @escaping (HostFile.Failure?) -> Void) {
        let record = core.record
        folder.saveRecord(record) { [self] failure in
            if let failure, !needsSave {
                logger.error("the record of job partitions cannot be saved", metadata: ["reason": "\(failure)"])
            }
            if failure == nil { core.handleSaved(record) }
            needsSave = failure != nil
            onChange()
            completion(failure)
            perform(core.advance(using: &random))
            endChange()
        }
    }
}
