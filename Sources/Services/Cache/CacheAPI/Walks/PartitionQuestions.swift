import CacheEngine
package import Host
import Reactor
package import Replication

extension NodeContext {
    /// Asks the primaries of many partitions at once, each through the coordinator of its loop. The answers are in the
    /// order of `works`. Throws if any is missing.
    ///
    /// - Parameters:
    ///   - isReserved: a transaction on a single node has reserved all partitions, so the work runs directly.
    ///   - client: lets the work be dropped if that client hangs up during an outage.
    package func askPrimaries(_ works: [WalkWork], isReserved: Bool = false, client: ClientPresence? = nil)
        async throws(WalkError) -> [WalkAnswer]
    {
        let cache = cache
        let time = live.requestTime
        let byLoop = Dictionary(grouping: works.indices) { cache.loopIndex(of: works[$0].partition) }
        let results = await loopSet.gather { loop in
            // Avoid a task per partition: there may be a thousand, and requests made in one turn share frames.
            await awaitCallback { done in
                let share = byLoop[loop.index] ?? []
                let results = Collected<(Int, Result<WalkAnswer, WalkError>)>(from: share.count, completion: done)
                let coordinator = LoopCache.of(loop).coordinator
                for index in share {
                    Self.submit(works[index], to: coordinator, isReserved, time: time, client) {
                        results.add([(index, $0)])
                    }
                }
            }
        }
        var answers = works.map { _ in WalkAnswer() }
        for (index, result) in results.joined() { answers[index] = try result.get() }
        return answers
    }

    /// Runs `work` directly on this loop's shard if that is allowed, and otherwise submits it to the coordinator.
    private static func submit(
        _ work: WalkWork, to coordinator: Coordinator, _ isReserved: Bool, time: Interval, _ client: ClientPresence?,
        completion: @escaping @Sendable (Result<WalkAnswer, WalkError>) -> Void
    ) {
        let shard = coordinator.shard
        let partition = work.partition
        // A walk does not use a replica's read lease. It reads at the primary, so that all its steps see one table.
        let isRead = !work.isChange && !work.needsWholeContents
        let isHere = isRead && coordinator.mayRead(partition, usesLease: false)
        guard !isReserved, !isHere else {
            return completion(result(of: shard.assumeIsolated { work.answer(of: $0) }, to: work))
        }
        coordinator.submit(
            work.partition, isRead: isRead, time: time, isPatient: work.isRedisCommand, client: client, work
        ) { ending in
            completion(answer(of: ending, to: work))
        }
    }

    private static func answer(of ending: Forwarder.Ending, to work: WalkWork) -> Result<WalkAnswer, WalkError> {
        guard case .answered(.done(let outcome)) = ending else { return .failure(WalkError(ending: ending)) }
        guard let answer = try? WalkAnswer.read(outcome.bytes) else {
            return .failure(WalkError(ending: .answered(.refused(.unreadable))))
        }
        return result(of: answer, to: work)
    }

    private static func result(of answer: WalkAnswer, to work: WalkWork) -> Result<WalkAnswer, WalkError> {
        // For `exportPart`, `isCut` means that the primary has lost the copy of the structure that a backup was
        // reading. That is not an error: the backup reads the structure again.
        if case .exportPart = work.task { return .success(answer) }
        return answer.isCut ? .failure(WalkError(ending: .answered(.refused(.tooLong)))) : .success(answer)
    }
}
