package import ArgumentParser

/// `tribe export`: copies one database of a cluster into a running Redis or Valkey.
package struct ExportCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "export",
        abstract: "Copy a database of the cluster into a running Redis or Valkey.",
        usage: "tribe export <target> [<options>]",
        discussion: """
            Copies and compares as tribe import does, the other way round. Keys of the same name are replaced. Keys \
            that only the target has give exit code 1 unless you pass --delete-extra or --keep-extra. The target's \
            password may be in REDISCLI_AUTH instead of the URL; it never gets TRIBE_TOKEN. The target cannot be a \
            Redis Cluster.

            EXAMPLES
              tribe export redis://new:6379
              tribe export redis://new:6379/0 --database 8 --url http://10.0.0.1:8080
            """)

    /// An array for the reason of `ImportCommand.source`.
    @Argument(help: "The URL of the Redis, with the number of its database at the end unless that is 0.")
    var target: [String] = []

    @Option(help: ArgumentHelp("The database to copy. (default: the same number)", valueName: "n"))
    var database: Int?

    @Option(
        help: ArgumentHelp(
            "The cluster's Redis port as a URL. (default: the port that the node names)", valueName: "url")
    )
    var from: String?

    @Option(help: ArgumentHelp("Certificates to trust for the target. (default: the system's)", valueName: "file"))
    var targetCa: String?

    @OptionGroup var extras: ExtraKeysOptions
    @OptionGroup var options: ClientOptions

    package init() {}

    package func validate() throws {
        guard target.count == 1 else { throw ValidationError("name one target, such as redis://new:6379") }
        if let database, !(0...22).contains(database) { throw ValidationError("--database: a number from 0 to 22") }
    }

    package func run() throws {
        try reportingFailures {
            let node = try options.client()
            let into = try RedisURL(foreign: target[0], name: "the target", trusted: targetCa)
            let own = try node.redisURL(from, option: "--from", database: database, other: into)
            let report = try options.copy(
                from: (own, node.certificatesFile), to: (into, targetCa), extras: extras.treatment)
            try extras.requireMatch(in: report)
        }
    }
}
