package import Cluster
package import Reactor
package import Settings
package import Synchronization
package import Web

/// Node-wide state that every part may read. It is created at startup and is immutable, except for a few atomics.
package final class NodeContext: Sendable {
    /// The settings at startup. `live` has those that may have changed since.
    package let settings: NodeSettings
    package let identity: NodeIdentity
    package let loopSet: LoopSet
    package let services: NodeServices
    package let api: API
    /// All loops share one table, so rate limits apply to the whole node. `LoopAccess` has the current table.
    let tokensAtStart: TokenTable?
    /// `LoopCluster` has the current view.
    package let clusterAtStart: ClusterView
    package let failedLogins: FailedLogins
    package let live: LiveSettings
    /// The key for the checksum in listing cursors, which rejects text that is not a cursor. It comes from the
    /// cluster's seed, so a cursor works at every node and after a restart. It protects no data.
    package let sharedCursorSecret: HashSecret
    /// Monotonic milliseconds.
    let startedAt: UInt64
    package let descriptors: DescriptorShares
    /// Where this node takes HTTP.
    package let httpAddress: String
    /// Where this node speaks the Redis protocol.
    package let respAddress: String
    /// The memory that all durable databases take, wherever they are served. The cache keeps it current, and the job
    /// service uses it to reserve disk space.
    package let durableBytes = Atomic<Int>(0)
    private let draining = Atomic<Bool>(false)

    package init(
        settings: NodeSettings, identity: NodeIdentity, loopSet: LoopSet, services: NodeServices, api: API,
        descriptors: DescriptorShares, httpAddress: String, respAddress: String, tokens: [TokenEntry]? = nil
    ) {
        self.settings = settings
        self.loopSet = loopSet
        self.services = services
        self.api = api
        live = LiveSettings(settings)
        tokensAtStart = tokens.map { TokenTable($0) }
        clusterAtStart = ClusterView(of: settings, identity, http: httpAddress, resp: respAddress)
        self.descriptors = descriptors
        self.httpAddress = httpAddress
        self.respAddress = respAddress
        var random = SystemRandom()
        sharedCursorSecret = HashSecret(seed: settings.placementSeed.rawValue)
        failedLogins = FailedLogins(secret: HashSecret(using: &random))
        self.identity = identity
        startedAt = EventLoop.nanoseconds / 1_000_000
    }

    package var uptimeSeconds: UInt64 { (EventLoop.nanoseconds / 1_000_000 - startedAt) / 1_000 }

    /// The node finishes what it has begun and takes nothing new.
    package var isDraining: Bool { draining.load(ordering: .relaxed) }

    /// Sets `isDraining`. Returns true on the first call only.
    package func beginDrain() -> Bool {
        draining.exchange(true, ordering: .relaxed) == false
    }

    /// How many copies of an entry there are, this node's included, and how many there ought to be.
    package var copies: Copies {
        Copies(holding: 1, wanted: min(live.replicas, 1), othersAlive: 0)
    }
}

/// Copies of the entries of this node.
package struct Copies: Sendable {
    package let holding: Int
    /// `replicas`, or all nodes if that is less.
    package let wanted: Int
    /// The number of other nodes that are alive.
    package let othersAlive: Int
}

/// Identifies a node, its data directory and its current process.
package struct NodeIdentity: Sendable {
    /// From the roster.
    package let id: String
    /// Random; a node that was wiped is another node.
    package let uid: NodeUID
    /// Identifies this run of the node.
    package let boot: BootID

    /// Creates the identity of a new node.
    package static func random(id: String) -> NodeIdentity {
        var random = SystemRandom()
        let (high, low) = UUIDText.versioned(random.next(), random.next())
        return NodeIdentity(id: id, uid: NodeUID(high: high, low: low), boot: nextBoot(after: nil))
    }

    static func nextBoot(after last: BootID?) -> BootID {
        var random = SystemRandom()
        return BootID(wall: WallClock.now, after: last, using: &random)
    }

    /// As peers know it.
    package var peer: PeerIdentity {
        guard let id = NodeID(id) else { preconditionFailure("'\(id)' is no name of a node") }
        return PeerIdentity(id: id, uid: uid, boot: boot)
    }
}
