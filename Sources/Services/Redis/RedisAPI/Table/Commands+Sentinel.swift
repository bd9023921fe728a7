import Cluster
import Host
import Reactor
import RedisCommands
import Settings
import Web

// Every node answers as a Sentinel, and all name the same `SentinelMaster`.

extension CommandTable {
    static let sentinelCommands: [Command] = [
        Command(
            "sentinel", arity: -2, [], roles: .authenticated, .cluster, since: "2.8.4",
            complexity: "Depends on subcommand.", "For Redis Sentinel clients.",
            subcommands: sentinelSubcommands, .container),
        Command(
            "role", arity: 1, [.noScript, .loading, .stale, .fast], roles: .authenticated, .server, since: "2.8.12",
            "Says master, or sentinel to the token of that name.", .local(SentinelCommands.role)),
    ]

    private static let sentinelSubcommands: [Command] = [
        Command(
            "sentinel|get-master-addr-by-name", arity: 3, usage: "<name>", [.loading, .stale], roles: .authenticated,
            .cluster, since: "2.8.4",
            "The master's address.", .local(SentinelCommands.address)),
        Command(
            "sentinel|master", arity: 3, usage: "<name>", [.loading, .stale], roles: .authenticated, .cluster,
            since: "2.8.4",
            "Describes the master.", .local(SentinelCommands.master)),
        Command(
            "sentinel|masters", arity: 2, [.loading, .stale], roles: .authenticated, .cluster, since: "2.8.4",
            "Lists the only master.", .local(SentinelCommands.masters)),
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
    /// The Rust client wants `sentinel` from a Sentinel and `master` from the master. Both are the same port, so only
    /// its token can tell the two connections apart.
    static let role: LocalHandler = { context, _ in
        guard case .token(let token) = context.caller, token.name == "sentinel",
            token.roles == [.open, .authenticated, .read]
        else { return .array([.text("master"), .integer(0), .array([])]) }
        return .array([.text("sentinel"), .array([.text(context.node.settings.cluster)])])
    }

    static let masters: LocalHandler = { context, _ throws(CommandError) in .array([try Sentinel(context).master]) }

    static let address: LocalHandler = { context, arguments throws(CommandError) in
        let sentinel = try Sentinel(context)
        guard sentinel.isUp, sentinel.name.utf8.elementsEqual(arguments.bytes(2)) else { return .nullArray }
        return .array([.text(sentinel.address.host), .text("\(sentinel.address.port)")])
    }

    static let master = namedMasterHandler { $0.master }
    static let sentinels = namedMasterHandler { $0.sentinels }
    static let replicas = namedMasterHandler { _ in .array([]) }

    private static func namedMasterHandler(_ answer: @escaping @Sendable (Sentinel) -> Reply) -> LocalHandler {
        { context, arguments throws(CommandError) in
            let sentinel = try Sentinel(context)
            guard sentinel.name.utf8.elementsEqual(arguments.bytes(2)) else {
                return .error(CommandError("ERR No such master with that name: use '\(sentinel.name)'"))
            }
            return answer(sentinel)
        }
    }
}

extension CommandError {
    /// The connection is closed instead of sending this: node-redis and Lettuce trust the first Sentinel that answers.
    static let noMaster = CommandError("ERR This node has no majority, or knows no master yet: ask another")
}

/// The cluster as one node shows it to a Sentinel client.
private struct Sentinel {
    let name: String
    let address: SentinelMaster
    /// Only a node without others says that its master is down.
    let isUp: Bool
    private let runID: String
    private let others: [ClusterNode]
    private let quorum: Int

    init(_ context: CommandContext) throws(CommandError) {
        let view = LoopParts.of(context.loop).cluster.view
        name = context.node.settings.cluster
        quorum = view.snapshot.members.count / 2 + 1
        others = ClusterNode.serving(view).filter { !$0.isOwn }
        guard view.snapshot.roster.nodes.map(\.id) != [view.snapshot.own.id] else {
            let own = ClusterNode.own(view)
            // Unlike cluster clients, Sentinel clients do not treat an empty host as the one that they dialled.
            let host = own.host.isEmpty ? ClusterNode.split(context.client?.localAddress ?? "").host : own.host
            address = SentinelMaster(host: host, port: own.port)
            runID = own.id
            isUp = NodeReadiness(context.node, view).isReady
            return
        }

        guard let master = SentinelMaster(view) else { throw .noMaster }
        let identity = view.snapshot.members.first { $0.id == view.partitions.master }?.identity
        address = master
        runID = identity.map { ClusterNode.id(of: $0.uid) } ?? ""
        isUp = true
    }

    var master: Reply {
        Self.map([
            "name": name, "ip": address.host, "port": "\(address.port)", "runid": runID,
            "flags": isUp ? "master" : "master,s_down", "num-other-sentinels": "\(others.count)", "num-slaves": "0",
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
