import Cluster
import Host
import Reactor
import RedisCommands
import Settings
import Web

// Every node serves every key, so each names itself as the master and the others as Sentinels. Nothing is elected or
// announced: a client whose node is gone asks the next one.

extension CommandTable {
    static let sentinelCommands: [Command] = [
        Command(
            "sentinel", arity: -2, [], roles: .authenticated, .cluster, since: "2.8.4",
            complexity: "Depends on subcommand.", "For Redis Sentinel clients.",
            subcommands: sentinelSubcommands, .container),
        Command(
            "role", arity: 1, [.noScript, .loading, .stale, .fast], roles: .authenticated, .server, since: "2.8.12",
            "Says that this node is a master.", .local(SentinelCommands.role)),
    ]

    private static let sentinelSubcommands: [Command] = [
        Command(
            "sentinel|get-master-addr-by-name", arity: 3, usage: "<name>", [.loading, .stale], roles: .authenticated,
            .cluster, since: "2.8.4",
            "This node's address, while it can serve.", .local(SentinelCommands.address)),
        Command(
            "sentinel|master", arity: 3, usage: "<name>", [.loading, .stale], roles: .authenticated, .cluster,
            since: "2.8.4",
            "Describes this node as the master.", .local(SentinelCommands.master)),
        Command(
            "sentinel|masters", arity: 2, [.loading, .stale], roles: .authenticated, .cluster, since: "2.8.4",
            "Lists this node as the only master.", .local(SentinelCommands.masters)),
        Command(
            "sentinel|replicas", arity: 3, usage: "<name>", [.loading, .stale], roles: .authenticated, .cluster,
            since: "5.0.0",
            "An empty list.", .local(SentinelCommands.replicas)),
        Command(
            "sentinel|sentinels", arity: 3, usage: "<name>", [.loading, .stale], roles: .authenticated, .cluster,
            since: "2.8.4",
            "Lists the other live nodes.", .local(SentinelCommands.sentinels)),
        Command(
            "sentinel|slaves", arity: 3, usage: "<name>", [.loading, .stale], roles: .authenticated, .cluster,
            since: "2.8.4",
            "SENTINEL REPLICAS for older clients.", .local(SentinelCommands.replicas)),
        Command(
            "sentinel|help", arity: 2, [.loading, .stale], roles: .authenticated, .cluster, since: "6.2.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]
}

private enum SentinelCommands {
    static let role: LocalHandler = { _, _ in .array([.text("master"), .integer(0), .array([])]) }

    static let masters: LocalHandler = { context, _ in .array([Sentinel(context).master]) }

    static let address: LocalHandler = { context, arguments in
        let sentinel = Sentinel(context)
        guard sentinel.canServe, sentinel.name.utf8.elementsEqual(arguments.bytes(2)) else { return .nullArray }
        return .array([.text(sentinel.host), .text("\(sentinel.own.port)")])
    }

    static let master = named { $0.master }
    static let sentinels = named { $0.sentinels }
    static let replicas = named { _ in .array([]) }

    private static func named(_ answer: @escaping @Sendable (Sentinel) -> Reply) -> LocalHandler {
        { context, arguments in
            let sentinel = Sentinel(context)
            guard sentinel.name.utf8.elementsEqual(arguments.bytes(2)) else {
                return .error(CommandError("ERR No such master with that name: use '\(sentinel.name)'"))
            }
            return answer(sentinel)
        }
    }
}

/// The cluster as one node shows it to a Sentinel client.
private struct Sentinel {
    let name: String
    let own: ClusterNode
    let host: String
    /// A node that cannot is shown as down. At an error, redis-py would give up instead of asking the next one.
    let canServe: Bool
    private let others: [ClusterNode]
    private let quorum: Int

    init(_ context: CommandContext) {
        let view = LoopParts.of(context.loop).cluster.view
        var readiness = NodeReadiness(context.node, view)
        readiness.demandMajority(of: view.snapshot.members)
        (name, canServe) = (context.node.settings.cluster, readiness.isReady)
        (own, others) = (.own(view), ClusterNode.serving(view).filter { !$0.isOwn })
        quorum = view.snapshot.members.count / 2 + 1
        // Unlike cluster clients, these do not take an empty host for the one that they have dialled.
        host = own.host.isEmpty ? ClusterNode.split(context.client?.localAddress ?? "").host : own.host
    }

    var master: Reply {
        Self.map([
            "name": name, "ip": host, "port": "\(own.port)", "runid": own.id,
            "flags": canServe ? "master" : "master,s_down", "num-other-sentinels": "\(others.count)", "num-slaves": "0",
            "quorum": "\(quorum)",
        ])
    }

    var sentinels: Reply {
        .array(others.map { Self.map(["name": $0.id, "ip": $0.host, "port": "\($0.port)", "flags": "sentinel"]) })
    }

    private static func map(_ fields: KeyValuePairs<String, String>) -> Reply {
        .map(fields.flatMap { [.text($0.key), .text($0.value)] })
    }
}
