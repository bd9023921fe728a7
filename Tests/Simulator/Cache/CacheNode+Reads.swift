import Cluster
import Reactor
import Replication

// MARK: - Reads that go to others together, as `Coordinator` has them

extension CacheNode {
    // MARK: At the node that asks

    /// What clients of the Redis protocol wait for an answer, who have no patience of their own. Milliseconds.
    private static let requestTime: UInt64 = 5_000

    /// False: it has to go the way of other requests.
    func ask(_ operation: CacheOperation) -> Bool {
        guard operation.patience == Self.requestTime, forwarder.isIdle(operation.partition),
            case .forward(let nodes) = router(operation.partition, true, 0),
            let peer = nodes.first
        else { return false }
        tickSoon()
        let read = ReadBundles.Read(
            number: takeNumber(), partition: operation.partition, key: operation.key, asker: self,
            tag: Int(operation.number))
        guard bundles.append(read, to: peer, { $0.append(raw: operation.bytes) }) else { return false }
        if !mutation.letsChangesPass { forwarder.readHasLeft(operation.key) }
        return true
    }

    /// Before what was begun in this turn.
    func sendReads() {
        guard bundles.isFilling else { return }
        let reads = bundles.take(time: Self.requestTime, at: moment, takeNumber)
        exchanges.insert(contentsOf: reads.map { ($0.peer, ExchangeCodec.encode(.reads($0.message))) }, at: 0)
    }

    func received(_ answers: ForwardedReadAnswers, from peer: NodeID) {
        var told: [(number: UInt64, answer: CacheAnswer)] = []
        let rest = bundles.answered(answers, by: peer) { read, bytes in
            guard let work = try? Self.outcome(bytes) else { preconditionFailure("an answer that nobody wrote") }
            told.append((UInt64(read.tag), CacheAnswer(.answered(.done(work)))))
            if !mutation.letsChangesPass { forwarder.readHasEnded(read.key, in: read.partition) }
        }
        for item in told { news.append(.answered(item.number, item.answer)) }
        askAnotherWay(rest)
        if forwarder.isDue { perform(forwarder.resume(now: now, route: router)) }
    }

    func askAnotherWay(_ reads: [ReadBundles.Returned]) {
        for (read, question, deadline) in reads {
            if !mutation.letsChangesPass { forwarder.readHasEnded(read.key, in: read.partition) }
            guard let operation = try? CacheOperation(question) else { preconditionFailure("a read of this node") }
            submit(operation, as: read.number, until: deadline)
        }
    }

    // MARK: At the node that answers

    func received(_ reads: ForwardedReads, from peer: NodeID) {
        var answers = ReadAnswersWriter(reads.number)
        reads.show { index, partition, question in
            guard let operation = try? CacheOperation([UInt8](span: question)), let place = place(of: partition) else {
                return answers.appendUnanswered(index)
            }
            switch router(partition, true, 1) {
            case .execute where forwarder.isIdle(partition), .read where forwarder.isIdle(partition):
                let outcome = operation.run(on: stores[place], now: moment.wall) { .zero }.outcome
                answers.append(index) { Self.write(stamped(outcome, at: place, copies: 1), to: &$0) }
            case .execute, .read, .wait, .forward, .full: answerLater(reads, index, operation, to: peer)
            }
        }
        if !answers.isEmpty { post(.readAnswers(answers.answers), to: peer) }
    }

    private func answerLater(_ reads: ForwardedReads, _ index: Int, _ operation: CacheOperation, to peer: NodeID) {
        guard ForwardDeadline.allows(reads.deadline, now: moment.wall, hops: 1) else {
            return answer(.unanswered(mayStand: false), to: peer, reads.number, index: index)
        }
        let head = RequestHead(
            partition: operation.partition, id: WriteID(high: 0, low: 0), issuedAt: moment.wall,
            deadline: reads.deadline, isRead: true, hops: 1)
        begin(
            takeNumber(),
            Job(
                head: head, operation: operation, origin: .reader(peer, reads.number, index: index),
                deadline: now + reads.deadline - moment.wall, givenUpAt: reads.deadline))
    }

    func answer(_ ending: Forwarder.Ending, to peer: NodeID, _ number: ForwardNumber, index: Int) {
        var answers = ReadAnswersWriter(number)
        if case .answered(.done(let work)) = ending {
            answers.append(index) { Self.write(work, to: &$0) }
        } else {
            answers.appendUnanswered(index)
        }
        post(.readAnswers(answers.answers), to: peer)
    }

    // MARK: What is answered

    private static func write(_ work: WorkOutcome, to writer: inout WireWriter) {
        writer.append(work.isPartial)
        writer.append(raw: work.bytes)
    }

    private static func outcome(_ bytes: Span<UInt8>) throws(WireFault) -> WorkOutcome {
        var reader = WireReader(bytes)
        let isPartial = try reader.flag()
        return WorkOutcome(bytes: try reader.raw(reader.remaining), isPartial: isPartial)
    }
}
