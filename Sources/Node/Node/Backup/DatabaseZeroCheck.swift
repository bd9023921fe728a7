import Cluster
import Host
import Reactor
import Web

/// Keeps backups and restores apart from the migration of old data, during which the keys of database 0 are neither in
/// the cache nor in its log. It is a backup's last source, and sees every block of a restore.
final class DatabaseZeroCheck: BackupSource, RestoreSink, Sendable {
    private let node: NodeContext

    init(_ node: NodeContext) { self.node = node }

    var problem: Problem? {
        guard node.live.zeroStage != .moved else { return nil }
        return Problem(.conflict, "Redis database 0 is not durable yet. Try again when tribe status says all is well.")
    }

    func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void) {
        completion(problem.map { .failure($0) } ?? .success(nil))
    }

    func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) { completion(problem) }

    func write(to json: inout JSONWriter) {}
}
