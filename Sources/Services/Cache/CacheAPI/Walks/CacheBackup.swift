import CacheEngine
import Cluster
package import Host
import Reactor
import Replication
package import Web

/// Reads the cache for a backup, one partition at a time, at each primary. An entry that exists throughout the backup
/// is read exactly once.
package final class CacheBackup: BackupSource {
    private let node: NodeContext
    private var position: (partition: Int, hash: UInt32) = (0, 0)
    /// The keys of the structures (hashes, lists and so on) that the last step found too long to export in one piece.
    /// Each is read in parts, starting with the last key in this array.
    private var trees: [(partition: PartitionID, key: [UInt8])] = []
    private var treePosition = 0
    private var restartsLeft = 16
    /// Identifies the frozen copy of a long structure that the primary keeps while this backup reads it in parts. The
    /// backup picks a new ticket whenever it starts at the first part, so that a primary that returns after a failover
    /// cannot serve parts of an older copy.
    private var ticket: UInt64 = 0

    package init(_ node: NodeContext) { self.node = node }

    package func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void) {
        if let (partition, key) = trees.last { return readPart(of: key, in: partition, completion: completion) }
        guard position.partition < PartitionID.count else { return completion(.success(nil)) }
        let partition = PartitionID(rawValue: UInt16(position.partition))
        node.ask([WalkWork(partition: partition, task: .export(from: position.hash))]) { [self] result in
            guard case .success(let answers) = result else { return completion(result.map { _ in nil }) }
            let entries = answers[0].entries
            let next = answers[0].next
            trees = answers[0].rows.map { (partition, $0.key) }
            position = next.map { (position.partition, $0) } ?? (position.partition + 1, 0)
            if entries.isEmpty { self.next(completion: completion) } else { completion(.success(.cache(entries))) }
        }
    }

    /// Reads the next part of a long structure. After a failover the backup starts again at the first part. A restore
    /// that meets a first part again discards the parts before it.
    private func readPart(
        of key: [UInt8], in partition: PartitionID, completion: @escaping (Result<BackupBlock?, Problem>) -> Void
    ) {
        if treePosition == 0 { ticket = .random(in: 0 ... .max) }
        let work = WalkWork(partition: partition, task: .exportPart(key: key, ticket: ticket, from: treePosition))
        node.ask([work]) { [self] result in
            guard case .success(let answers) = result else { return completion(result.map { _ in nil }) }
            treePosition = answers[0].count
            if answers[0].isCut { restartsLeft -= 1 } else if treePosition == 0 { trees.removeLast() }
            guard restartsLeft >= 0 else { return completion(.failure(Problem(.unanswered(mayStand: false)))) }
            let entries = answers[0].entries
            if entries.isEmpty { next(completion: completion) } else { completion(.success(.cache(entries))) }
        }
    }
}

extension NodeContext {
    /// Asks the primaries, and retries after a failure, because a primary may be changing. Call on the first loop.
    /// `completion` is never called synchronously.
    func ask(
        _ works: [WalkWork], attempts: Int = 3, completion: @escaping (Result<[WalkAnswer], Problem>) -> Void
    ) {
        let first = loopSet.loops[0]
        let box = LoopBound(completion, on: first)
        first.run { [self] in
            do throws(WalkError) {
                let answers = try await askPrimaries(works)
                box.value(.success(answers))
            } catch {
                guard attempts > 1 else { return box.value(.failure(Problem(error.ending))) }
                ask(works, attempts: attempts - 1, completion: box.value)
            }
        }
    }
}
