import CacheEngine
import Cluster
package import Host
package import Reactor
import Settings
package import Web

/// Reads the fresh entries of one cache partition after the other at its primary. An entry that is there from the first
/// step to the last is read exactly once.
package final class CacheBackup: BackupSource {
    private let node: NodeContext
    private var position: (partition: Int, hash: UInt32) = (0, 0)

    package init(_ node: NodeContext) { self.node = node }

    package func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void) {
        guard position.partition < PartitionID.count else { return completion(.success(nil)) }
        let partition = PartitionID(rawValue: UInt16(position.partition))
        node.ask([WalkWork(partition: partition, task: .export(from: position.hash))]) { [self] result in
            guard case .success(let answers) = result else { return completion(result.map { _ in nil }) }
            let (entries, next) = (answers[0].entries, answers[0].next)
            position = next.map { (position.partition, $0) } ?? (position.partition + 1, 0)
            if entries.isEmpty { self.next(completion: completion) } else { completion(.success(.cache(entries))) }
        }
    }
}

/// Stores the cache entries of a backup at their primaries.
package final class CacheRestore: RestoreSink {
    private let node: NodeContext
    /// Entries know their tags by a hash that depends on the cluster's name. Under another name they could never be
    /// invalidated, so they are left out.
    private var keepsTagged = true
    private var seen = 0
    private var stored = 0

    package init(_ node: NodeContext) { self.node = node }

    package func take(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) {
        if case .header(let header) = block { keepsTagged = header.cluster == node.settings.cluster }
        guard case .cache(let entries) = block else { return completion(nil) }
        var shares: [PartitionID: [[UInt8]]] = [:]
        for entry in entries {
            guard let (partition, hasTags) = node.cache.shards[0].place(ofEntry: entry), keepsTagged || !hasTags
            else { continue }
            shares[partition, default: []].append(entry)
        }
        seen += entries.count
        node.ask(shares.map { WalkWork(partition: $0.key, task: .load($0.value)) }) { [self] result in
            switch result {
            case .success(let answers):
                stored += answers.reduce(0) { $0 + $1.count }
                completion(nil)
            case .failure(let problem): completion(problem)
            }
        }
    }

    package func write(to json: inout JSONWriter) {
        json.member("cacheEntries", stored)
        json.member("cacheEntriesSkipped", seen - stored)
    }
}

extension NodeContext {
    /// On the first loop. Asks again after a failure, because a primary may just be changing. `completion` is never
    /// called within the call.
    fileprivate func ask(
        _ works: [WalkWork], attempts: Int = 3, completion: @escaping (Result<[WalkAnswer], Problem>) -> Void
    ) {
        let (first, box) = (group.loops[0], LoopBox(completion))
        PartitionQuestions.ask(works, self, home: first) { [self] result in
            first.execute { [self] in
                if case .failure = result, attempts > 1 {
                    return ask(works, attempts: attempts - 1, completion: box.value)
                }
                box.value(result.mapError { Problem($0.ending) })
            }
        }
    }
}
