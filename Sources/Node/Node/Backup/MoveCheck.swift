import Cluster
import Host
import Reactor
import Web

/// Keeps backups and restores apart from a `DatabaseMove`, during which keys are neither in the cache nor in their log.
/// It is a backup's last source, and sees every block of a restore.
final class MoveCheck: BackupSource, RestoreSink, Sendable {
    private let node: NodeContext
    private let stageAtStart: MoveStage

    init(_ node: NodeContext) {
        self.node = node
        stageAtStart = node.live.sevenStage
    }

    /// The latest format that the cluster has. Until the finish, the previous release can restore it.
    var format: BackupFormat { stageAtStart == .moved ? .allDurable : .durableZero }

    var problem: Problem? {
        let stage = node.live.sevenStage
        let isAtRest = stage == stageAtStart && (stage == .cache || stage == .moved)
        guard node.live.zeroStage != .moved || !isAtRest else { return nil }
        let subject = node.live.zeroStage == .moved ? "databases 1 to 7 are" : "database 0 is"
        return Problem(.conflict, "Redis \(subject) not durable yet. Try again when tribe status says all is well.")
    }

    func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void) {
        completion(problem.map { .failure($0) } ?? .success(nil))
    }

    func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) {
        guard problem == nil, case .header(let header) = block, header.format.rawValue > format.rawValue else {
            return completion(problem)
        }
        completion(
            Problem(.upgradePending, "This backup is from a finished upgrade. Run `tribe upgrade finish` first."))
    }

    func write(to json: inout JSONWriter) {}
}
