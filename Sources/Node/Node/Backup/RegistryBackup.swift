import Cluster
import Host
import MetricsAPI
import Reactor
import Web

/// These keys describe one cluster, and would be untrue of another that the backup is restored into.
private func isLeftOut(_ key: String) -> Bool {
    key.hasPrefix(RegistryView.gateKeyPrefix) || key.hasPrefix(AlertService.statePrefix)
        || key == RegistryView.copiedKey
        || [RegistryView.restoreKey, RegistryView.backupKey, RegistryView.backupsExpectedKey].contains(key)
}

/// The values of the registry: breaker settings, alert rules, silences. They fit into one block.
final class RegistryBackup: BackupSource {
    private var block: BackupBlock?

    init(_ node: NodeContext) {
        let records = node.registry.view.records.filter { !isLeftOut($0.key) }
        block = .settings(records.map(BackupBlock.Setting.init))
    }

    func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void) { completion(.success(block.take())) }
}

/// Keeps the values of a backup until its end has shown it to be whole, and then sets them as their authors did.
final class RegistryRestore: RestoreSink {
    private let registry: NodeRegistry
    private var settings: ArraySlice<BackupBlock.Setting> = []
    private var count = 0

    init(_ node: NodeContext) { registry = node.registry }

    func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) {
        // Older releases do not leave these keys out of their backups.
        if case .settings(let all) = block { settings = all.filter { !isLeftOut($0.key) }[...] }
        if block == .end { setNext(completion) } else { completion(nil) }
    }

    func finish(completion: @escaping (Problem?) -> Void) {
        registry.change(RegistryView.restoreKey, to: Array("true".utf8), by: "restore") { outcome in
            switch outcome {
            case .done, .overtaken: completion(nil)
            case .refused, .notSaved:
                let detail = "The jobs are restored, but the registry cannot note it. Switch jobs.awaitRestore off."
                completion(Problem(.storageFull, detail))
            }
        }
    }

    func write(to json: inout JSONWriter) { json.member("settings", count) }

    private func setNext(_ completion: @escaping (Problem?) -> Void) {
        settings = settings.drop { ($0.until ?? .never) <= WallClock.now }
        guard let next = settings.popFirst() else { return completion(nil) }
        registry.change(next.key, to: next.value, by: next.author, reason: next.reason, until: next.until) { [self] in
            switch $0 {
            case .done, .overtaken: count += 1
            case .refused(.ended): break
            case .refused:
                return completion(Problem(.conflict, "The setting \(next.key) is beyond the registry's limits."))
            case .notSaved(let reason): return completion(Problem(.storageFull, "Settings cannot be saved: \(reason)."))
            }
            setNext(completion)
        }
    }
}

extension NodeContext {
    /// On the first loop.
    fileprivate var registry: NodeRegistry { LoopParts.of(loopSet.loops[0]).nodeCluster.registry }
}
