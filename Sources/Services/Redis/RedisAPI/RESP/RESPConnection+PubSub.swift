import CacheEngine
import Cluster
import Reactor
import RedisCommands
import Web

// Subscribing over the Redis protocol. In RESP2 a client that has subscribed may do little else, because a message
// looks like a reply; in RESP3 messages are pushes, and every command is allowed.

extension RESPConnection: Subscriber {
    var subscriberID: SubscriberID { SubscriberID(rawValue: session.id) }

    private var hub: PubSubHub { PubSubHub.of(connection.loop) }

    func deliver(_ message: PublishedMessage, pattern: [UInt8]?) {
        let version = session.version
        pushes?.push(sharedCount: message.sharedCount) { output in
            let writer = RESPWriter(output, version)
            if let pattern {
                writer.push(4)
                writer.bulk("pmessage")
                writer.bulk(pattern.span)
            } else {
                writer.push(3)
                writer.bulk(message.isSharded ? "smessage" as StaticString : "message")
            }
            writer.bulk(message.channel.span)
            switch message.payload {
            case .bytes(let bytes): writer.bulk(bytes.span)
            case .shared(let blob): writer.bulk(blob)
            }
        }
    }

    /// Opens the output that carries all pushes to this connection.
    func openPushes() {
        if pushes == nil { pushes = hub.openOutput(subscriberID, connection) }
    }

    func subscribe(_ arguments: Arguments, as kind: Subscriptions.Kind) throws(CommandError) {
        try refuseInTransaction()
        openPushes()
        for index in 1..<arguments.count {
            let name = arguments.bytes(index)
            try hub.subscribe(self, to: name, as: kind)
            if isMovedByToken, WrongDatabaseSubscriptions.isOfDatabaseZero(name) {
                hub.noteWrongDatabase(subscriberID, to: name, as: kind, in: session.number)
            }
            sendConfirmation(kind.words.subscribe, name, kind)
        }
    }

    /// Whether the connection is in its token's database, and that is not 0.
    private var isMovedByToken: Bool {
        guard case .token(let token) = session.caller else { return false }
        return token.database != .zero && token.database == session.number
    }

    /// Without names, ends all subscriptions of this kind.
    func unsubscribe(_ arguments: Arguments, from kind: Subscriptions.Kind) throws(CommandError) {
        try refuseInTransaction()
        let names =
            arguments.count > 1
            ? (1..<arguments.count).map { arguments.bytes($0) } : hub.names(of: subscriberID, kind)
        let word = kind.words.unsubscribe
        for name in names {
            hub.unsubscribe(subscriberID, from: name, as: kind)
            sendConfirmation(word, name, kind)
        }
        if names.isEmpty { sendConfirmation(word, nil, kind) }
    }

    /// Sends one confirmation per name, as Redis does. The command has no other reply.
    private func sendConfirmation(_ word: StaticString, _ name: [UInt8]?, _ kind: Subscriptions.Kind) {
        session.channelCount = hub.count(of: subscriberID, .channel)
        session.patternCount = hub.count(of: subscriberID, .pattern)
        session.shardChannelCount = hub.count(of: subscriberID, .shardChannel)
        let count = kind == .shardChannel ? session.shardChannelCount : session.channelCount + session.patternCount
        pushInTurn { writer in
            writer.push(3)
            writer.bulk(word)
            if let name { writer.bulk(name.span) } else { writer.null() }
            writer.integer(Int64(count))
        }
    }

    func refuseInTransaction() throws(CommandError) {
        guard session.transaction != nil else { return }
        breakTransaction()
        throw CommandError("ERR Command not allowed inside a transaction")
    }

    /// Runs a short PUBLISH. Its message must not overtake the client's earlier commands, whose changes a subscriber
    /// would look for, but it need not wait for the counts of earlier messages. Returns false if it has to wait.
    func publish(_ call: CommandCall, _ arguments: Arguments) -> Bool {
        guard order.waitingCount == publishCount else { return false }
        let tag = Self.tag(of: order.appendWaiting(), row: call.row)
        publishCount += 1
        PubSubCommands.publish(arguments, on: executor.part.pubsub) { [self] reply in
            publishCount -= 1
            let error: CommandError? = if case .error(let error) = reply { error } else { nil }
            handleReply(tag, error: error, copied: 0) { RESPWriter($0, mode.version).write(reply) }
        }
        return true
    }

    /// Silently ends subscriptions and MONITOR, when the connection is closed or reset.
    func leavePubSub() {
        guard pushes != nil else { return }
        hub.leave(subscriberID)
        session.channelCount = 0
        session.patternCount = 0
        session.shardChannelCount = 0
        stopMonitoring()
    }

    /// Returns an error if the connection's current state does not allow `command`.
    func refusal(of command: Command) -> CommandError? {
        if let failure = session.databaseError, !mayFollowRefusedSelect(command) { return failure }
        if session.isConfinedToSubscriptions, !command.flags.contains(.whileSubscribed) {
            let reason =
                "Can't execute '\(command.name)': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
                + "allowed in this context"
            guard case .control(.exec) = command.handler else { return CommandError("ERR \(reason)") }
            return CommandError("EXECABORT Transaction discarded because of: \(reason)")
        }
        if session.isMonitor, !command.flags.isDisjoint(with: [.write, .readonly]) {
            return CommandError("ERR Replica can't interact with the keyspace")
        }
        return nil
    }
}

extension Subscriptions.Kind {
    /// The words that confirm a change of subscriptions.
    fileprivate var words: (subscribe: StaticString, unsubscribe: StaticString) {
        switch self {
        case .channel: ("subscribe", "unsubscribe")
        case .pattern: ("psubscribe", "punsubscribe")
        case .shardChannel: ("ssubscribe", "sunsubscribe")
        }
    }
}

extension RESPWriter {
    /// A word of the protocol.
    fileprivate func bulk(_ word: StaticString) {
        bulk(unsafe Span(_unsafeStart: word.utf8Start, count: word.utf8CodeUnitCount))
    }
}
