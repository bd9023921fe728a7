import Cluster
import Host
import Reactor
import Web

/// Keeps backups and restores apart from the move of Redis database 0, during which its keys are neither in the cache
/// nor in its log. It is a backup's last source, and sees every block of a restore.
final class DatabaseZeroCheck: BackupSource, RestoreSink, Sendable {
    private let node: NodeContext
    /// As the backup or restore began.
    let stage: DatabaseZeroStage

    init(_ node: NodeContext) {
        self.node = node
        stage = node.live.zeroStage
    }

    var problem: Problem? {
        guard stage == .waiting || stage == .closed || stage != node.live.zeroStage else { return nil }
        return Problem(
            .conflict, "Redis database 0 is becoming durable. Try again when tribe status no longer says so.")
    }

    func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void) {
        completion(problem.map { .failure($0) } ?? .success(nil))
    }

    func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) {
        guard case .header(let header) = block, header.hasDurableZero, stage == .cache else {
            return completion(problem)
        }
        let detail =
            "The backup's Redis database 0 is durable, and this cluster's is a cache. Run tribe upgrade finish first."
        completion(Problem(.conflict, detail))
    }

    func write(to json: inout JSONWriter) {}
}
