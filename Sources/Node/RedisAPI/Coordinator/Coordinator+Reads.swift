import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import Replication

// Commands of the Redis protocol that read one key of another node: they go there with others of their turn, and come
// back as the bytes that the client gets (`ReadBundles`). What cannot be answered at once there waits there like any
// other request.

/// Who has asked for a command. On the loop of its partition.
protocol CommandAsker: AnyObject, Sendable {
    /// Once for each command.
    ///
    /// - Parameters:
    ///   - tag: as the coordinator was told.
    ///   - error: nil: the reply is none.
    ///   - copied: bytes that `write` copies.
    ///   - write: writes the reply as the client gets it.
    func answered(_ tag: Int, error: CommandError?, copied: Int, _ write: (OutputBuffer) -> Void)
}

extension CommandAsker {
    /// `reply`: as the client gets it.
    fileprivate func answered(_ tag: Int, _ reply: Span<UInt8>) {
        answered(tag, error: CommandError(reply: reply), copied: reply.count) { $0.append(reply) }
    }
}

extension Coordinator {
    // MARK: At the node that asks

    /// Has `peer` asked at the end of the turn, and `asker` told of the answer. False: the read has to go the way of
    /// other requests.
    func ask(
        _ peer: NodeID, _ partition: PartitionID, _ arguments: Arguments, _ version: RESPVersion,
        for asker: some CommandAsker, tag: Int
    ) -> Bool {
        flushAtEndOfTurn()
        tickSoon()
        let key = CommandWork.orderedKey(arguments)
        let read = ReadBundles.Read(number: takeNumber(), partition: partition, key: key, asker: asker, tag: tag)
        let isTaken = bundles.append(read, to: peer) { writer in
            writer.append(version.rawValue)
            for index in 0..<arguments.count {
                writer.append(UInt32(arguments[index].count))
                writer.append(span: arguments[index])
            }
        }
        if isTaken { forwarder.readHasLeft(key) }
        return isTaken
    }

    func received(_ answers: ForwardedReadAnswers, from peer: NodeID) {
        askAnotherWay(
            bundles.answered(answers, by: peer) { read, answer in
                forwarder.readHasEnded(read.key, in: read.partition)
                Self.asker(of: read).answered(read.tag, answer)
            })
        resumeIfDue()
    }

    private static func asker(of read: borrowing ReadBundles.Read) -> any CommandAsker {
        guard let asker = read.asker as? any CommandAsker else { preconditionFailure("a read that nobody has asked") }
        return asker
    }

    func askAnotherWay(_ reads: [ReadBundles.Returned]) {
        for (read, question, deadline) in reads {
            forwarder.readHasEnded(read.key, in: read.partition)
            guard let (place, version) = self.read(question.span) else { preconditionFailure("a read of this node") }
            submit(
                read.partition, isRead: true, place, words, version, before: (read.number, deadline),
                for: Self.asker(of: read), tag: read.tag)
        }
    }

    /// Has a command done by the primary of its partition, and `asker` told of the answer.
    ///
    /// - Parameters:
    ///   - place: of the command in the table.
    ///   - before: as below.
    func submit(
        _ partition: PartitionID, isRead: Bool, _ place: Int, _ words: ArgumentList, _ version: RESPVersion,
        before: (number: ForwardNumber, deadline: UInt64?)? = nil, for asker: any CommandAsker, tag: Int
    ) {
        let command = CommandTable.shared.commands[place]
        let local = command.flags.contains(.readonly) ? LocalReply() : nil
        submit(
            partition, isRead: isRead, time: node.live.requestTime, before: before,
            CommandWork(command, words, answering: local)
        ) { ending in
            let reply = local?.reply(ending) ?? Reply(ending)
            var error: CommandError?
            if case .error(let found) = reply { error = found }
            asker.answered(tag, error: error, copied: reply.copiedBytes) { RESPWriter($0, version).write(reply) }
        }
    }

    // MARK: At the node that answers

    func received(_ reads: ForwardedReads, from peer: NodeID) {
        var answers = ReadAnswersWriter(reads.number)
        let isCrowded = isCongested(peer)
        reads.show { index, partition, question in
            guard cache.loopIndex(of: partition) == loop.index else { return }
            guard let (place, version) = read(question), shard.partition(of: words.arguments[1]) == partition else {
                return answers.appendUnanswered(index)
            }
            guard !isCrowded, !hasReadEnough, case .here = wayOfRead(partition, isLocal: false, hops: 1) else {
                return answerLater(reads, index, partition, place, version, to: peer)
            }
            answer.reset()
            write(replyTo: place, version)
            noteRead(answer.remaining)
            if answers.isFull(for: answer.remaining) {
                post(.readAnswers(answers.answers), to: peer)
                answers = ReadAnswersWriter(reads.number)
            }
            answers.append(index, answer)
            answer.reset()
        }
        if !answers.isEmpty { post(.readAnswers(answers.answers), to: peer) }
    }

    /// Takes the words of a command into `words`. Nil: it is none of those that read one key.
    private func read(_ question: Span<UInt8>) -> (place: Int, version: RESPVersion)? {
        words.removeAll()
        var reader = WireReader(question)
        let version: RESPVersion
        do throws(WireFault) {
            version = try reader.word()
            while reader.remaining > 0 { words.append(try reader.span(Int(try reader.number(UInt32.self)))) }
        } catch {
            return nil
        }
        let (table, words) = (CommandTable.shared, words)
        let arguments = words.arguments
        guard arguments.count > 1, let place = table.place(of: arguments[0]), table.plans[place].has(.readonly),
            table.plans[place].hasOneKey, table.plans[place].takes(arguments.count),
            CacheKey.fits(arguments[1])
        else { return nil }
        return (place, version)
    }

    private func write(replyTo place: Int, _ version: RESPVersion) {
        let (table, words, keys) = (CommandTable.shared, words, shard.keyspace)
        let (writer, arguments) = (RESPWriter(answer, version), words.arguments)
        guard table.plans[place].kind != .get else {
            if !keys.show(arguments[1], { writer.write($0) }) { writer.null() }
            return
        }
        writer.write(
            CommandExecutor.reply { () throws(CommandError) in try table.keyedHandlers[place](keys, arguments) })
    }

    private func answerLater(
        _ reads: ForwardedReads, _ index: Int, _ partition: PartitionID, _ place: Int, _ version: RESPVersion,
        to peer: NodeID
    ) {
        let origin = Origin.reader(peer, reads.number, index: index, version)
        guard ForwardDeadline.allows(reads.deadline, now: loop.now, hops: 1) else {
            return finish(origin, .unanswered(mayStand: false))
        }
        let head = RequestHead(
            partition: partition, id: WriteID(high: 0, low: 0), issuedAt: loop.now, deadline: reads.deadline,
            isRead: true, hops: 1)
        begin(head, CommandWork(CommandTable.shared.commands[place], words), origin)
    }

    /// The answer to one read that had to wait.
    func answer(
        _ ending: Forwarder.Ending, to peer: NodeID, _ number: ForwardNumber, index: Int, _ version: RESPVersion
    ) {
        var answers = ReadAnswersWriter(number)
        if case .answered(.done) = ending {
            answer.reset()
            RESPWriter(answer, version).write(Reply(ending))
            answers.append(index, answer)
            answer.reset()
        } else {
            answers.appendUnanswered(index)
        }
        post(.readAnswers(answers.answers), to: peer)
    }
}
