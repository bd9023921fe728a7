package import Cluster
package import Logging
package import Reactor
import Web

/// The state that operators change at run time: breaker settings, alert rules, silences. Keeps it on disk, agrees on it
/// with the other nodes, and publishes it to all loops, which read their copy (`LoopParts.of(loop).registry`) without
/// waiting. Used on the first loop.
package final class NodeRegistry: @unchecked Sendable {
    // Used on the first loop only; other threads at most carry the reference back to it.

    private let node: NodeContext
    private var registry: Registry
    private var changes: ChangeLog
    /// Nil if nothing is stored on disk.
    private let file: RegistryStore?
    package private(set) var view: RegistryView
    package private(set) var peers: RegistryPeers?
    private var isNew: Bool
    /// Expires values whose end time has passed.
    private var endTimer: LoopTimer?
    /// Runs for `auditPause` after the audit list alone was the reason for a save.
    private var auditTimer: LoopTimer?
    private var isAuditPaused = false
    private var isAuditUnsaved = false

    /// How often to look for tombstones that may be forgotten.
    private static let tidyInterval = Interval.hours(1)

    /// Each save rewrites the whole file, which costs more than a change of a queue or a schedule itself. So in a run
    /// of such changes, the audit list is saved only this often.
    private static let auditPause = Interval.milliseconds(100)

    private var loop: EventLoop { node.loopSet.loops[0] }

    /// Reads the file in `dataDirectory`. Without one, nothing is stored. Blocks, so call it only at startup.
    init(_ node: NodeContext, _ dataDirectory: DataDirectory?, logger: Logger) {
        self.node = node
        file = dataDirectory.map { RegistryStore(path: $0.registryFile) }
        let kept = file?.load(logger)
        isNew = kept == nil
        (registry, changes) = kept ?? (Registry(), ChangeLog())
        view = registry.view
    }

    /// Saves `RegistryView.copiedKey`. Blocks, so call it only at startup, before the new roster is kept.
    package func noteCopied(_ change: AddressChange, _ logger: Logger) throws {
        // An earlier mark names the original's address, where this one would name another copy's.
        guard !view.isCopied else { return }
        logger.warning(
            "all addresses are new, so this may be a copy: pushes and schedules are paused unless the old ones return",
            metadata: ["moved": "\(change.text)"])

        // With the oldest possible version, a node that starts late cannot undo `tribe jobs resume`.
        _ = try registry.change(
            RegistryView.copiedKey, to: Array("true".utf8), by: "start", reason: change.text,
            at: node.identity.peer.id, now: .zero)
        view = registry.view
        do throws(HostFile.Failure) {
            try file?.saveNow(registry, changes)
        } catch {
            throw DataDirectory.Failure.unusable(error)
        }
    }

    /// Clears a mark that the roster in force refutes, so that a later move does not obey it.
    func reconcileCopyMark() {
        guard view.isCopied, peers != nil else { return }
        loop.atEndOfTurn { [self] in
            let roster = LoopParts.of(loop).nodeCluster.view.snapshot.roster
            guard view.isCopied, view.copyMark(under: roster) == nil else { return }
            change(RegistryView.copiedKey, to: Array("false".utf8), by: "start") { _ in }
        }
    }

    /// The loops have their parts, and the services have started.
    package func start(_ cluster: NodeCluster) {
        endTimer = LoopTimer(loop: loop) { [unowned self] in removeExpired() }
        auditTimer = LoopTimer(loop: loop) { [unowned self] in
            isAuditPaused = false
            if isAuditUnsaved { saveAudit() }
        }
        peers = RegistryPeers(cluster, self)
        if isLost { distrustTokens(true) }
        publish()
    }

    /// Whether the file was damaged or deleted, and this node has not caught up from its peers since.
    package var isLost: Bool { file?.isLost == true }

    var health: RegistryHealth { isLost ? .lost : isNew ? .new : .sound }

    func noteCaughtUp() {
        isNew = false
        guard isLost else { return }
        file?.noteRecovery(on: loop) { [unowned self] in (registry, changes) }
        distrustTokens(false)
    }

    /// Each loop has got the tokens of the last `publish` before it gets this.
    private func distrustTokens(_ mayLackRevocations: Bool) {
        for loop in node.loopSet.loops {
            loop.executeHereOrThere { LoopParts.of(loop).access.mayLackRevocations = mayLackRevocations }
        }
    }

    // MARK: Changes

    /// Sets or deletes (`value` nil) a key on behalf of `author`, the name of a token. `value` is JSON; `until` is when
    /// it ends by itself. `completion` is called on this loop when the change is on disk and every node that is linked
    /// has it.
    package func change(
        _ key: String, to value: [UInt8]?, by author: String, reason: String = "", until: WallTime? = nil,
        completion: @escaping (RegistryOutcome) -> Void
    ) {
        change([(key, value)], by: author, reason: reason, until: until, completion: completion)
    }

    /// The same for several keys, which are published and saved once. A refusal of one does not stop the others.
    package func change(
        _ values: [(key: String, value: [UInt8]?)], by author: String, reason: String = "", until: WallTime? = nil,
        completion: @escaping (RegistryOutcome) -> Void
    ) {
        loop.assertInLoop()
        var records: [RegistryRecord] = []
        var refusal: RegistryOutcome?
        for (key, value) in values {
            do throws(Registry.Refusal) {
                let record = try registry.change(
                    key, to: value, by: author, reason: reason, until: until, at: node.identity.peer.id, now: loop.now)
                records.append(record)
            } catch {
                refusal = .refused(error)
            }
        }
        guard !records.isEmpty else { return completion(refusal ?? .done(pending: [])) }
        spread(records) { completion(refusal ?? $0) }
    }

    private func spread(_ records: [RegistryRecord], completion: @escaping (RegistryOutcome) -> Void) {
        var failure: String?
        var pending: Set<NodeID> = []
        let pages = peers == nil ? [] : RegistryMessage.pages(of: records)
        let countdown = Countdown(from: 1 + pages.count) { [unowned self] in
            for record in records {
                guard let newer = registry[record.key], newer.version > record.version else { continue }
                if newer.author != record.author { return completion(.overtaken(by: newer.author)) }
            }
            completion(failure.map { .notSaved($0) } ?? .done(pending: pending.sorted()))
        }

        commitRecords(records) {
            failure = $0
            countdown.arrive()
        }
        for page in pages {
            peers?.broadcast(page) {
                pending.formUnion($0)
                countdown.arrive()
            }
        }
    }

    /// Adds a change to this node's part of the audit list, and sets no value. `value` is JSON, or nil for a deletion.
    package func logChange(_ key: String, _ value: [UInt8]?, by author: String) {
        loop.assertInLoop()
        changes.logChange(key, value, by: author, at: node.identity.peer.id, now: loop.now)
        if isAuditPaused { isAuditUnsaved = true } else { saveAudit() }
    }

    private func saveAudit() {
        isAuditUnsaved = false
        isAuditPaused = auditTimer != nil
        auditTimer?.start(after: Self.auditPause)
        save { _ in }
    }

    /// Returns once the audit list is on disk.
    package func stop() async {
        guard isAuditPaused else { return }
        await awaitCallback { done in save { _ in done(()) } }
    }

    /// Merges records from another node.
    func mergeRecords(_ records: [RegistryRecord]) {
        let delta = registry.merge(records, now: loop.now)
        if !delta.isEmpty { commitRecords(delta) { _ in } }
    }

    /// Logs, publishes and saves new records. If saving fails, `completion` gets the reason.
    private func commitRecords(_ records: [RegistryRecord], completion: @escaping (_ failure: String?) -> Void) {
        changes.append(records)
        publish()
        save(completion: completion)
    }

    private func save(completion: @escaping (_ failure: String?) -> Void) {
        guard let file else { return completion(nil) }
        file.save(on: loop) { [unowned self] in
            (registry, changes)
        } completion: {
            completion($0)
        }
    }

    private func removeExpired() {
        if registry.removeExpired(now: loop.now) { publish() } else { scheduleTidying() }
    }

    private func scheduleTidying() {
        let wait = registry.nextEnd.map { $0 > loop.now ? $0.since(loop.now) : .milliseconds(1) } ?? Self.tidyInterval
        endTimer?.start(after: min(wait, Self.tidyInterval))
    }

    private func publish() {
        let view = registry.view
        self.view = view
        for loop in node.loopSet.loops {
            loop.executeHereOrThere { LoopParts.of(loop).registry.adopt(view) }
        }
        LoopParts.of(loop).nodeCluster.enforceRegistry()
        node.services.enterEach { $0.registryChanged(view) }
        reconcileCopyMark()
        scheduleTidying()
    }

    // MARK: Other nodes

    var digest: UInt64 { registry.digest }

    func range(after key: String?) -> RegistryRange { registry.range(after: key) }

    func page(before place: ChangeLog.Place?, limit: Int) -> ChangeLog.Page {
        changes.page(before: place, limit: limit)
    }

    /// Answers another node's question. The answer is empty if the question cannot be decoded.
    func answer(_ question: [UInt8]) -> [UInt8] {
        switch try? RegistryMessage(decoding: question.span) {
        case .take(let records):
            mergeRecords(records)
            let newer = records.compactMap { record in
                registry[record.key].flatMap { $0.version > record.version ? $0 : nil }
            }
            return RegistryDelta(records: RegistryMessage.pages(of: newer).first ?? []).bytes
        case .digest: return RegistryMessage.encode(digest: registry.digest, health)
        case .compare(let range): return registry.missingRecords(for: range).bytes
        case .changes(let place, let limit): return changes.page(before: place, limit: limit).bytes
        case nil: return []
        }
    }
}

/// The outcome of a registry change.
package enum RegistryOutcome: Equatable, Sendable {
    /// In force. `pending`: members that have not confirmed it; they get it when they are linked again.
    case done(pending: [NodeID])
    case refused(Registry.Refusal)
    /// Another author changed the same key at the same time, and that change won.
    case overtaken(by: String)
    /// In force, but a restart may lose it: the disk refused it for this reason.
    case notSaved(String)
}

/// One loop's copy of the registry.
package final class LoopRegistry {
    package private(set) var view = RegistryView()

    func adopt(_ view: RegistryView) { self.view = view }
}
