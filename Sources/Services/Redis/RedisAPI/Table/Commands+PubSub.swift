import CacheEngine
import Host
import Reactor
import RedisCommands
import Web

extension CommandTable {
    static let pubsubCommands: [Command] = [
        Command(
            "publish", arity: 3, [.pubsub, .loading, .stale, .fast, .mayReplicate], inScripts: .publish, roles: .write,
            reach: .channels(.one), .pubsub, since: "2.0.0",
            complexity: "O(N+M), N subscribers of the channel and M patterns",
            "Sends a message and returns the number of receivers.",
            .node(PubSubCommands.handler)),
        Command(
            "subscribe", arity: -2, [.pubsub, .noScript, .loading, .stale, .connection, .whileSubscribed], roles: .read,
            reach: .channels(.all), concession: .sentinelChannels, .pubsub,
            since: "2.0.0", complexity: "O(N), N channels", "Subscribes to channels.",
            .control(.subscribe)),
        Command(
            "psubscribe", arity: -2, [.pubsub, .noScript, .loading, .stale, .connection, .whileSubscribed],
            roles: .read, reach: .channelPatterns(.all), concession: .sentinelPatterns, .pubsub,
            since: "2.0.0", complexity: "O(N), N patterns",
            "Subscribes to channel patterns.", .control(.psubscribe)),
        Command(
            "unsubscribe", arity: -1, [.pubsub, .noScript, .loading, .stale, .connection, .whileSubscribed],
            roles: .authenticated, .pubsub,
            since: "2.0.0", complexity: "O(N), N channels", "Unsubscribes from some or all channels.",
            .control(.unsubscribe)),
        Command(
            "punsubscribe", arity: -1, [.pubsub, .noScript, .loading, .stale, .connection, .whileSubscribed],
            roles: .authenticated, .pubsub,
            since: "2.0.0", complexity: "O(N), N patterns",
            "Unsubscribes from some or all patterns.", .control(.punsubscribe)),
        Command(
            "spublish", arity: 3, [.pubsub, .loading, .stale, .fast, .mayReplicate], inScripts: .publish, roles: .write,
            reach: .channels(.one), .pubsub, since: "7.0.0", complexity: "O(N), N subscribers of the channel",
            "Sends a message to a sharded channel.", .node(PubSubCommands.handler)),
        Command(
            "ssubscribe", arity: -2, [.pubsub, .noScript, .loading, .stale, .connection, .whileSubscribed],
            roles: .read, reach: .channels(.all), .pubsub, since: "7.0.0", complexity: "O(N), N channels",
            "Subscribes to sharded channels.", .control(.ssubscribe)),
        Command(
            "sunsubscribe", arity: -1, [.pubsub, .noScript, .loading, .stale, .connection, .whileSubscribed],
            roles: .authenticated, .pubsub, since: "7.0.0", complexity: "O(N), N channels",
            "Unsubscribes from some or all sharded channels.", .control(.sunsubscribe)),
        Command(
            "pubsub", arity: -2, [], roles: .authenticated, .pubsub, since: "2.8.0",
            complexity: "Depends on subcommand.",
            "Inspects channels and subscribers.", subcommands: pubsubSubcommands, .container),
        Command(
            "monitor", arity: 1, [.admin, .noScript, .loading, .stale, .connection], reach: .everything, .server,
            since: "1.0.0",
            "Streams the commands of all clients.", .control(.monitor)),
    ]

    private static let pubsubSubcommands: [Command] = [
        Command(
            "pubsub|channels", arity: -2, usage: "[<pattern>]", [.pubsub, .loading, .stale], roles: .read,
            reach: .permitted, .pubsub, since: "2.8.0",
            complexity: "O(N), N active channels", "Lists channels with subscribers.",
            .steps(PubSubCommands.channels)),
        Command(
            "pubsub|numsub", arity: -2, usage: "[<channel> ...]", [.pubsub, .loading, .stale], roles: .read,
            reach: .channels(.fromSecond), .pubsub, since: "2.8.0",
            complexity: "O(N), N requested channels", "Counts each channel's subscribers.",
            .steps(PubSubCommands.subscriberCounts)),
        Command(
            "pubsub|numpat", arity: 2, [.pubsub, .loading, .stale], roles: .read, .pubsub, since: "2.8.0",
            complexity: "O(N), N patterns", "Counts subscribed patterns.",
            .steps(PubSubCommands.patternCount)),
        Command(
            "pubsub|shardchannels", arity: -2, usage: "[<pattern>]", [.pubsub, .loading, .stale], roles: .read,
            reach: .permitted, .pubsub, since: "7.0.0", complexity: "O(N), N active channels",
            "Lists sharded channels with subscribers.", .steps(PubSubCommands.channels)),
        Command(
            "pubsub|shardnumsub", arity: -2, usage: "[<channel> ...]", [.pubsub, .loading, .stale], roles: .read,
            reach: .channels(.fromSecond), .pubsub, since: "7.0.0", complexity: "O(N), N requested channels",
            "Counts each sharded channel's subscribers.", .steps(PubSubCommands.subscriberCounts)),
        Command(
            "pubsub|help", arity: 2, [.loading, .stale], roles: .authenticated, .pubsub, since: "6.2.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]
}

extension Command {
    var isPublish: Bool { if case .publish = inScripts { true } else { false } }
}

extension CommandError {
    static let reservedChannel = CommandError("ERR only the node itself may publish on the channels of Sentinel")
}

enum PubSubCommands {
    static let handler: NodeHandler = { context, list, completion in
        publish(list.arguments, on: PubSubHub.of(context.loop), completion: completion)
    }

    /// PUBLISH or SPUBLISH. Without `countsPeers`, the reply counts only this node's receivers.
    static func publish(
        _ arguments: Arguments, on hub: PubSubHub, countsPeers: Bool = true,
        completion: @escaping @Sendable (Reply) -> Void
    ) {
        let limits = Subscriptions.Limits()
        guard arguments[1].count <= limits.channelLengthMax else {
            return completion(.error(CommandError(.nameTooLong, limits)))
        }
        guard !SentinelEvents.isReserved(arguments[1]) else { return completion(.error(.reservedChannel)) }
        let message = PublishedMessage(
            channel: arguments[1], payload: arguments[2], isSharded: arguments.has("spublish", at: 0),
            budget: hub.redis.pubsub.backlog)
        guard let message else { return completion(.error(.outOfMemory)) }
        hub.publish(message, countsPeers: countsPeers) { receipt in
            switch receipt {
            case .success(let count): completion(.integer(count))
            case .failure(let error): completion(.error(error))
            }
        }
    }

    /// Channels of all loops, each once.
    static let channels: StepsHandler = { context, list in
        guard list.count <= 3 else {
            let error = "ERR unknown subcommand or wrong number of arguments for '\(list.arguments.text(1))'."
            throw CommandError(error + " Try PUBSUB HELP.")
        }
        let arguments = list.arguments
        let lengthMax = Subscriptions.Limits().channelLengthMax
        let pattern = arguments.count == 3 ? GlobPattern(arguments[2], textMax: lengthMax) : nil
        let permitted = context.caller.patterns
        let isSharded = arguments.has("shardchannels", at: 1)
        let names = await context.node.loopSet.gather { loop in
            PubSubHub.of(loop).channelNames(isSharded: isSharded).filter { name in
                (permitted?.contain(name.span) ?? true) && (pattern?.matches(name.span) ?? true)
            }
        }
        return .array(distinct(names).map { .bytes($0) })
    }

    static let subscriberCounts: StepsHandler = { context, list in
        let channels = (2..<list.count).map { list.arguments.bytes($0) }
        let question = SubscriberQuestion(channels: channels, isSharded: list.arguments.has("shardnumsub", at: 1))
        // ioredis adds up the answers of all nodes, and has sent READONLY to all but one.
        let countsNone = context.client?.readsCopies == true && LoopRedis.of(context.loop).executor.hasOthers
        let counts = countsNone ? channels.map { _ in 0 } : await context.node.redis.subscriberCounts(question)
        return .array(zip(channels, counts).flatMap { [.bytes($0), .integer($1)] })
    }

    static let patternCount: StepsHandler = { context, _ in
        .integer(distinct(await context.node.loopSet.gather { PubSubHub.of($0).patternNames }).count)
    }

    /// Each name once, in the order of the loops.
    private static func distinct(_ names: [[[UInt8]]]) -> [[UInt8]] {
        var seen: Set<[UInt8]> = []
        return names.flatMap(\.self).filter { seen.insert($0).inserted }
    }

}
