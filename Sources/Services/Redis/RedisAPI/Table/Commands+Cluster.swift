import Cluster
import Host
import Reactor
import RedisCommands
import Web

// Every node serves every key, so it tells cluster clients that it owns all slots, and they need no redirects. It lists
// the other nodes as its replicas. If it fails, clients turn to one of those, which claims all slots in turn.

extension CommandTable {
    static let clusterCommands: [Command] = [
        Command(
            "cluster", arity: -2, [], roles: .authenticated, .cluster, since: "3.0.0",
            complexity: "Depends on subcommand.", "For Redis Cluster clients.",
            subcommands: clusterSubcommands, .container),
        Command(
            "readonly", arity: 1, [.loading, .stale, .fast], roles: .authenticated, .cluster, since: "3.0.0",
            "Allows reads from this node's replicas.", .local(setReadsCopies(true))),
        Command(
            "readwrite", arity: 1, [.loading, .stale, .fast], roles: .authenticated, .cluster, since: "3.0.0",
            "Ends READONLY.", .local(setReadsCopies(false))),
    ]

    private static func setReadsCopies(_ value: Bool) -> LocalHandler {
        { context, _ in
            context.client?.readsCopies = value
            return .ok
        }
    }

    private static let clusterSubcommands: [Command] = [
        Command(
            "cluster|info", arity: 2, [.loading, .stale], roles: .authenticated, .cluster, since: "3.0.0",
            "Reports the cluster's state.", .local(ClusterCommands.information)),
        Command(
            "cluster|keyslot", arity: 3, usage: "<key>", [.stale], roles: .authenticated, .cluster, since: "3.0.0",
            complexity: "O(N), N bytes of the key", "Returns a key's Redis Cluster slot.",
            .local(ClusterCommands.keySlot)),
        Command(
            "cluster|myid", arity: 2, [.stale], roles: .authenticated, .cluster, since: "3.0.0",
            "The node's id.", .local(ClusterCommands.ownID)),
        Command(
            "cluster|nodes", arity: 2, [.stale], roles: .authenticated, .cluster, since: "3.0.0",
            complexity: "O(N), N nodes", "Lists the nodes.", .local(ClusterCommands.nodes)),
        Command(
            "cluster|shards", arity: 2, [.loading, .stale], roles: .authenticated, .cluster, since: "7.0.0",
            "Maps all slots to this node.", .local(ClusterCommands.shards)),
        Command(
            "cluster|slots", arity: 2, [.loading, .stale], roles: .authenticated, .cluster, since: "3.0.0",
            "CLUSTER SHARDS for older clients.", .local(ClusterCommands.slots)),
        Command(
            "cluster|help", arity: 2, [.loading, .stale], roles: .authenticated, .cluster, since: "5.0.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]
}

enum ClusterCommands {
    static let keySlot: LocalHandler = { _, arguments in .integer(KeySlot.of(arguments[2])) }

    static let ownID: LocalHandler = { context, _ in .text(ClusterNode.own(view(context)).id) }

    static let information: LocalHandler = { context, _ throws(CommandError) in
        guard context.client?.wantsOneServer != true else {
            throw CommandError("ERR This instance has cluster support disabled")
        }
        let snapshot = view(context).snapshot
        let lines: [(String, Int)] = [
            ("cluster_slots_assigned", KeySlot.count), ("cluster_slots_ok", KeySlot.count),
            ("cluster_slots_pfail", 0), ("cluster_slots_fail", 0), ("cluster_known_nodes", snapshot.members.count),
            ("cluster_size", 1), ("cluster_current_epoch", snapshot.roster.generation),
            ("cluster_my_epoch", snapshot.roster.generation),
        ]
        return .verbatim("cluster_state:ok\r\n" + lines.map { "\($0.0):\($0.1)\r\n" }.joined())
    }

    static let nodes: LocalHandler = { context, _ in
        let nodes = ClusterNode.all(view(context))
        return .verbatim(nodes.map { $0.line(primary: nodes[0].id) + "\n" }.joined())
    }

    static let slots: LocalHandler = { context, _ in
        context.client?.isClusterClient = true
        let nodes = ClusterNode.serving(view(context)).map { node in
            Reply.array([.text(node.host), .integer(node.port), .text(node.id), .array([])])
        }
        return .array([.array([.integer(0), .integer(KeySlot.count - 1)] + nodes)])
    }

    static let shards: LocalHandler = { context, _ in
        context.client?.isClusterClient = true
        let nodes = ClusterNode.serving(view(context)).map { node in
            Reply.map([
                .text("id"), .text(node.id), .text("port"), .integer(node.port), .text("ip"), .text(node.host),
                .text("endpoint"), .text(node.host), .text("role"), .text(node.isOwn ? "master" : "replica"),
                .text("replication-offset"), .integer(0), .text("health"), .text("online"),
            ])
        }
        return .array([
            .map([
                .text("slots"), .array([.integer(0), .integer(KeySlot.count - 1)]), .text("nodes"), .array(nodes),
            ])
        ])
    }

    private static func view(_ context: CommandContext) -> ClusterView { LoopParts.of(context.loop).cluster.view }
}

/// A node, described in Redis Cluster's terms.
struct ClusterNode {
    /// The node's UID, padded with zeros to 40 hexadecimal digits.
    let id: String
    /// If empty, the client uses the host that it is already connected to.
    let host: String
    let port: Int
    let peerPort: Int
    let generation: Int
    let state: MemberState
    let isOwn: Bool

    /// This node. It is described even after its removal from the cluster, since it still answers.
    static func own(_ view: ClusterView) -> ClusterNode {
        let own = view.snapshot.own
        return ClusterNode(own, .alive, isOwn: true, view)
    }

    /// This node, then all members whose identity is known.
    static func all(_ view: ClusterView) -> [ClusterNode] {
        [own(view)]
            + view.snapshot.members.compactMap { member in
                guard member.id != view.snapshot.own.id, let identity = member.identity else { return nil }
                return ClusterNode(identity, member.state, isOwn: false, view)
            }
    }

    /// This node, then the nodes that a client can fail over to.
    static func serving(_ view: ClusterView) -> [ClusterNode] {
        all(view).filter { $0.isOwn || ($0.state == .alive && !$0.host.isEmpty && $0.port != 0) }
    }

    private init(_ identity: PeerIdentity, _ state: MemberState, isOwn: Bool, _ view: ClusterView) {
        id = Self.id(of: identity.uid)
        let (listens, port) = Self.split(view.addresses(of: identity.id).resp)
        let node = view.snapshot.roster[identity.id]
        // For a wildcard address, use the roster's host. Without one, the client keeps the host that it dialled.
        let isAnywhere = listens == "0.0.0.0" || listens == "::"
        let named = node.flatMap { $0.resp == 0 ? nil : $0.host } ?? ""
        host = isAnywhere ? named : listens
        self.port = port
        peerPort = node?.peer ?? 0
        generation = view.snapshot.roster.generation
        self.state = state
        self.isOwn = isOwn
    }

    static func id(of uid: NodeUID) -> String { uid.text.filter { $0 != "-" } + "00000000" }

    static func split(_ address: String) -> (host: String, port: Int) {
        let end = address.lastIndex(of: ":") ?? address.endIndex
        return (String(address[..<end].drop { $0 == "[" }.prefix { $0 != "]" }), Int(address[end...].dropFirst()) ?? 0)
    }

    /// A line of CLUSTER NODES: id, address, flags, primary, ping, pong, epoch, link, slots. `primary` is the id of the
    /// answering node; all others are listed as its replicas.
    func line(primary: String) -> String {
        let flags =
            switch state {
            case .alive: isOwn ? "myself,master" : "slave"
            case .suspect: "slave,fail?"
            case .unreachable, .left: "slave,fail"
            }
        let isLinked = state == .alive || state == .suspect
        let slots = isOwn ? " 0-\(KeySlot.count - 1)" : ""
        return "\(id) \(host):\(port)@\(peerPort) \(flags) \(isOwn ? "-" : primary) 0 0 \(generation) "
            + (isLinked ? "connected" : "disconnected") + slots
    }
}
