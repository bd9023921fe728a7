import CacheEngine
package import Host
package import Reactor
import Replication

/// Asks the primaries of many partitions at once, each by the coordinator of its loop. What goes to one node in one
/// turn goes in few frames.
package enum PartitionQuestions {
    package typealias Completion = @Sendable (Result<[WalkAnswer], WalkFault>) -> Void

    /// Calls `completion` at `home`, now or later, once: with the answers in the order of `works`, or with a fault if
    /// any of them was not answered.
    ///
    /// - Parameter isReserved: for a transaction on a node that is alone: everything is reserved for it, and here.
    package static func ask(
        _ works: [WalkWork], _ node: NodeContext, home: EventLoop, isReserved: Bool = false,
        completion: @escaping Completion
    ) {
        let numbered = Array(works.enumerated())
        let byLoop = Dictionary(grouping: numbered) { node.cache.loopIndex(of: $0.element.partition) }
        let gathering = Gathering(count: works.count, loops: byLoop.count, completion: completion)
        for (index, share) in byLoop.sorted(by: { $0.key < $1.key }) {
            let loop = node.group.loops[index]
            loop.executeHereOrThere {
                let replies = LoopReplies(count: share.count) { replies in
                    home.executeHereOrThere { gathering.add(replies) }
                }
                for (number, work) in share {
                    submit(work, on: loop, isReserved, time: node.live.requestTime) { replies.add(number, $0) }
                }
            }
        }
    }

    /// What this loop may answer itself takes no other way.
    private static func submit(
        _ work: WalkWork, on loop: EventLoop, _ isReserved: Bool, time: UInt64,
        completion: @escaping @Sendable (Result<WalkAnswer, WalkFault>) -> Void
    ) {
        let coordinator = LoopCache.of(loop).coordinator
        let (shard, partition) = (coordinator.shard, work.partition)
        let isHere = !work.isChange && !coordinator.keyspace.isReserved(partition) && coordinator.mayRead(partition)
        guard !isReserved, !isHere else {
            return completion(result(of: shard.assumeIsolated { work.answer(of: $0) }))
        }
        coordinator.submit(work.partition, isRead: !work.isChange, time: time, work) { ending in
            completion(answer(of: ending))
        }
    }

    private static func answer(of ending: Forwarder.Ending) -> Result<WalkAnswer, WalkFault> {
        guard case .answered(.done(let outcome)) = ending else { return .failure(WalkFault(ending: ending)) }
        guard let answer = try? WalkAnswer.read(outcome.bytes) else {
            return .failure(WalkFault(ending: .answered(.refused(.unreadable))))
        }
        return result(of: answer)
    }

    private static func result(of answer: WalkAnswer) -> Result<WalkAnswer, WalkFault> {
        answer.isCut ? .failure(WalkFault(ending: .answered(.refused(.tooLong)))) : .success(answer)
    }

    private typealias Answered = (number: Int, result: Result<WalkAnswer, WalkFault>)

    /// What is asked on one loop. Used there.
    private final class LoopReplies: @unchecked Sendable {
        // Only its loop touches it.

        private var oneLoop = OneLoop()
        private var replies: [Answered] = []
        private let count: Int
        private let completion: @Sendable ([Answered]) -> Void

        init(count: Int, completion: @escaping @Sendable ([Answered]) -> Void) {
            self.count = count
            self.completion = completion
        }

        func add(_ number: Int, _ result: Result<WalkAnswer, WalkFault>) {
            oneLoop.assertSame()
            replies.append((number, result))
            if replies.count == count { completion(replies) }
        }
    }

    /// What all loops have answered. Used at home.
    private final class Gathering: @unchecked Sendable {
        // Only the home loop touches it.

        private var oneLoop = OneLoop()
        private var answers: [WalkAnswer]
        private var fault: WalkFault?
        private var missing: Int
        private let completion: Completion

        init(count: Int, loops: Int, completion: @escaping Completion) {
            answers = Array(repeating: WalkAnswer(), count: count)
            missing = loops
            self.completion = completion
            if loops == 0 { completion(.success([])) }
        }

        func add(_ replies: [Answered]) {
            oneLoop.assertSame()
            for (number, result) in replies {
                switch result {
                case .success(let answer): answers[number] = answer
                case .failure(let fault): self.fault = self.fault ?? fault
                }
            }
            missing -= 1
            guard missing == 0 else { return }
            completion(fault.map { .failure($0) } ?? .success(answers))
        }
    }
}
