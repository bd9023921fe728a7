package import Cluster
package import Reactor

/// A node's configuration: a value for each key of the settings table, plus the command-line options.
///
/// Sizes are in bytes. A new one has the defaults.
package struct NodeSettings: Sendable {
    // MARK: Identity and location

    package var nodeID = "dev"
    /// True for `tribe dev`, which enables the DEBUG command.
    package var isDevelopment = false
    /// The name that seeds the placement of keys.
    package var cluster = "dev"
    /// The roster's generation. It must rise when `cluster`, `nodes` or `replicas` change.
    package var generation = 0
    /// The nodes of the cluster, including this one. Empty if this node runs alone.
    package var roster: [RosterNode] = []
    package var http = "127.0.0.1:8080"
    /// Where the Redis protocol is spoken.
    package var resp = "127.0.0.1:6380"

    // MARK: The node itself

    package var loops = Self.defaultLoops(cores: HostProcess.coreCount)
    /// Nil if nothing is written to disk.
    package var dataDir: String?
    package var secretFile: String?
    package var tokensFile: String?
    /// Listens beyond loopback without tokens or secret.
    package var insecure = false
    package var tls = TLSSettings()
    /// Names allowed in `Host`, besides addresses, names without dots, and those of the roster and the certificate.
    package var hostNames: [String] = []

    // MARK: The cluster

    /// Copies of an entry in all, the primary included.
    package var replicas = 2
    var partitions = 1_024
    package var jobPartitions = 16
    package var jobReplicas = 3
    package var membership = MembershipSettings()

    // MARK: The cache

    /// The cache's memory budget for all loops together, including overhead.
    package var memory = max(HostProcess.memoryLimit / 4, Self.memoryMin)
    package var eviction = Eviction.evict
    /// The letters of Redis' `notify-keyspace-events`.
    package var keyspaceEvents = ""
    /// The size of the largest allowed value.
    package var valueMax = 64 << 20
    /// An IP address for all three ports. If nil, the node listens on its host in the roster.
    package var listen: String?

    // MARK: Limits

    package var limits = HTTPServerLimits()
    /// The output that a client may leave unread, in addition to one reply of any size.
    package var outputMax = 64 << 20
    /// The request body limit of the Upstash front. Raising it allows larger values and pipelines.
    package var upstashBodyMax = 10_000_000
    /// How long a stopping node keeps serving, while it reports that it is draining, before it closes its ports.
    package var drainDelay = Interval.zero

    // MARK: Jobs, channels, breakers, metrics, alerts

    package var jobs = JobSettings()
    package var channelHistory = 16 << 20
    package var breakersMax = 10_000
    package var seriesMax = 2_000
    package var alerts = AlertSettings()

    /// A request that crosses loops costs twice the CPU, so a second loop pays only with cores to spare.
    package static func defaultLoops(cores: Int) -> Int { cores <= 4 ? 1 : min(cores / 2, loopsMax) }

    static let loopsMax = 256
    /// Less than this holds the tables of the partitions and little else.
    package static let memoryMin = 16 << 20
    /// More than any machine has, but small enough to multiply without overflow.
    package static let memoryMax = 1 << 50
    /// A value's length is kept in 32 bits.
    package static let valueMaxCeiling = 1 << 30
    /// The largest value that fits into one message between nodes.
    static let replicatedValueMax = 64 << 20
    /// A node with peers accepts only values that are small enough to replicate.
    package var valueMaxLimit: Int { roster.isEmpty ? Self.valueMaxCeiling : Self.replicatedValueMax }
}

extension NodeSettings {
    package var placementSeed: PlacementSeed { PlacementSeed(clusterName: cluster) }

    /// The bytes that all subscribers and monitors together may leave unread. This lets one of them fill its own limit
    /// and still receive the largest message.
    package var pushBacklogMax: Int { 2 * max(outputMax, valueMax) }

    /// This node in the roster.
    package var ownNode: RosterNode? { roster.first { $0.id.text == nodeID } }

    /// The roster's hosts, without IP addresses.
    package var rosterHostNames: [String] { roster.map(\.host).filter { !SocketAddress.isNumeric(host: $0) } }
}

extension Roster {
    /// The nodes' hosts, without IP addresses.
    package var hostNames: [String] { nodes.map(\.host).filter { !SocketAddress.isNumeric(host: $0) } }
}

/// `cache.eviction`: what happens to a write when the cache is full.
package enum Eviction: CaseIterable, Sendable {
    case evict
    case refuse
}

/// `tls`: the paths of the certificate and key for HTTP and the Redis protocol.
package struct TLSSettings: Equatable, Sendable {
    var certificate: String?
    var key: String?
    package var versionMin = TLSVersion.tls12

    /// Nil if TLS is off.
    package var files: TLSCertificateFiles? {
        guard let certificate, let key else { return nil }
        return TLSCertificateFiles(certificate: certificate, key: key)
    }
}

/// `jobs`
package struct JobSettings: Equatable, Sendable {
    package var payloadMax = 1 << 20
    package var awaitsRestore = false
    /// Per-queue retention of settled jobs. The first limit reached applies.
    package var retentionCount = 100_000
    package var retentionAge = Interval.days(7)
    package var retentionBytes = 1 << 30
    /// The total page cache size for all job files.
    package var memory = 64 << 20
    /// The disk space that jobs leave free.
    package var diskReserve = 256 << 20
    /// Networks that pushes may reach beside public addresses.
    package var pushAllow: [String] = []
    package var pushKeysFile: String?
}

/// `alerts`. The URLs are secrets, because anyone who has one can post to it.
package struct AlertSettings: Equatable, Sendable {
    package var slackWebhookFile: String?
    package var slackWebhookURL: String?
    package var webhookURLs: [String] = []
    package var heartbeatURL: String?
    /// The interval at which an alert that is still firing is sent again.
    package var repeatInterval = Interval.hours(4)
    /// Whether messages to targets quote the text of an application's error.
    package var sendsErrorText = false
    /// Nil if no backups are expected.
    package var backupInterval: Interval?
}

extension NodeSettings {
    /// `listen`, unless only this machine can reach it.
    var openListenAddress: String? {
        listen.flatMap { (try? SocketAddress(host: $0, port: 0))?.isLoopback == true ? nil : $0 }
    }
}
