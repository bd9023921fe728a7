/// Every key of the settings, in the order of the manual.
///
/// This table alone defines the settings. An unlisted key is an error in any source. A listed key is read from all
/// sources, checked, shown, reloaded and documented.
package struct SettingsTable: Sendable {
    package let all: [Setting]
    private let byKey: [String: Setting]

    /// `services` are the rows that the node's services add.
    package init(services: [Setting]) {
        all = Self.cluster + Self.node + Self.security + services + Self.limits + Self.membership
        byKey = Dictionary(uniqueKeysWithValues: all.map { ($0.key, $0) })
    }

    /// Keys that have no effect. They are accepted, because the files of earlier releases have them.
    static let ignored = ["cache.snapshot.every", "groups.durable"]

    package subscript(_ key: String) -> Setting {
        guard let setting = byKey[key] else { preconditionFailure("no setting is called \(key)") }
        return setting
    }

    func named(_ key: String) -> Setting? { byKey[key] }

    /// A secret that is set by a variable of its own, and not by the file.
    package static let slackKey = "alerts.slackWebhookURL"

    private static let cluster: [Setting] = [
        Setting(
            "cluster", \.cluster, .name(lengthMax: 64), .restart, default: "none; `dev` with `tribe dev`",
            is: .required,
            "Name of the cluster. All nodes must have the same one. It also determines where keys are stored."
        ),
        Setting(
            "generation", \.generation, .number(0...Int(UInt32.max)), .live, default: "none", is: .required,
            "Version of the roster. Raise it when `cluster`, `nodes` or `replicas` change. The highest one spreads."),
        Setting(
            "nodes", \.roster, .roster, .live, default: "none", from: .file, is: .required,
            """
            The nodes: `id` (1 to 32 of a to z, 0 to 9, -), `host` (the address to listen on, and for others to \
            connect to), the ports `peer`, `http` and `resp`, and optionally `zone` and `weight` (0.01 to 100, \
            default 1). A node must restart to use a new host or port of its own.
            """),
        Setting(
            "replicas", \.replicas, .number(1...5), .live,
            "Replicas of each cache entry, including the primary. More survive more failures and need more memory."),
        Setting(
            "partitions", \.partitions, .number(1_024...1_024), .fixed,
            "Cache partitions. Keys belong to them for good."),
        Setting(
            "jobReplicas", \.jobReplicas, .number(1...5), .fixed,
            "Replicas of each job: 3 survive one loss, 5 survive two and make every write wait for three disks."),
    ]

    private static let node: [Setting] = [
        Setting(
            "listen", \.listen, SettingForm<String>.address.optional, .restart, default: "the node's `host`",
            "Address of all three ports: in a container or behind NAT `0.0.0.0`, which adds IPv6. Others use `host`."),
        Setting(
            "dataDir", \.dataDir, .optionalPath, .restart, default: "`data/{id}`; none with `tribe dev`",
            "Folder for the node's identity, its jobs and its cache on disk. Created with mode 0700."),
        Setting(
            "loops", \.loops, .number(1...NodeSettings.loopsMax), .restart,
            default: "1 up to four cores, half the cores above",
            "Event loops, one thread each. Each request costs more with several, so add one only if a loop is busy."),
    ]

    private static let security: [Setting] = [
        Setting(
            "secretFile", \.secretFile, .optionalPath, .live, is: .privateFile,
            """
            File with the secret that nodes share: 32 to 256 characters per line, the newest first. Required unless \
            all nodes are on loopback. Several nodes need it there too, for tokens and for grants.
            """),
        Setting(
            "tokensFile", \.tokensFile, .optionalPath, .live, is: .privateFile,
            """
            File with the access tokens of clients. Without it everyone has full access, and the node listens on \
            loopback only.
            """),
        Setting(
            "insecure", \.insecure, .boolean, .restart,
            """
            Allow other addresses than loopback without tokens or a secret, and public addresses without TLS. Without \
            tokens, anyone who can connect has full access.
            """
        ),
        Setting(
            "tls.cert", \.tls.certificate, .optionalPath, .live, is: .file,
            "PEM file with the certificate and its chain. With it, HTTP and the Redis protocol accept TLS only."),
        Setting(
            "tls.key", \.tls.key, .optionalPath, .live, is: .privateFile,
            "PEM file with the private key of the certificate."),
        Setting(
            "tls.minVersion", \.tls.versionMin, .anyWord, .live,
            "Oldest version of TLS to accept. 1.3 excludes older clients."),
        Setting(
            "hostNames", \.hostNames, .hostNames, .live, default: "none",
            """
            Further names with dots that clients may use in `Host`. Names of the roster and the certificate are \
            always allowed; others are refused, to protect browsers on your network.
            """),
    ]
}
