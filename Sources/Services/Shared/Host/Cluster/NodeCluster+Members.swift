package import Cluster
package import Reactor

/// The answers of the other members to one question, in the order of their ids.
package struct MemberAnswers<Answer: Sendable>: Sendable {
    package var answers: [(id: NodeID, answer: Answer)] = []
    /// Members that are away, did not answer in time, or do not know the question.
    package var missing: [NodeID] = []
}

extension NodeContext {
    /// Asks all other members at once, from a task of any loop. `read` returns nil for an invalid answer.
    package func askMembers<Answer: Sendable>(
        _ question: PeerQuestion, _ body: [UInt8] = [], read: @escaping @Sendable ([UInt8]) -> Answer?
    ) async -> MemberAnswers<Answer> {
        await askMembers { cluster, id in await cluster.ask(id, question, body).flatMap(read) }
    }

    /// The same for an answer that takes several questions. `ask` runs on the first loop.
    package func askMembers<Answer: Sendable>(
        _ ask: @escaping @Sendable (NodeCluster, NodeID) async -> Answer?
    ) async -> MemberAnswers<Answer> {
        let first = loopSet.loops[0]
        return await first.call {
            let cluster = LoopParts.of(first).nodeCluster
            let snapshot = cluster.view.snapshot
            let others = snapshot.members.filter { $0.id != snapshot.own.id }.sorted { $0.id < $1.id }
            let answers = await first.gather(others) { $0.isPresent ? await ask(cluster, $0.id) : nil }
            return zip(others, answers).reduce(into: MemberAnswers()) { all, pair in
                let (member, answer) = pair
                if let answer { all.answers.append((member.id, answer)) } else { all.missing.append(member.id) }
            }
        }
    }
}

extension NodeCluster {
    /// The async form of `ask`, for tasks on the first loop.
    package func ask(_ id: NodeID, _ question: PeerQuestion, _ body: [UInt8], time: Interval = answerTime) async
        -> [UInt8]?
    {
        await awaitCallback { ask(id, question, body, time: time, completion: $0) }
    }
}
