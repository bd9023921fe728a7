package import ArgumentParser
import Host
import Reactor

/// `tribe import`: copies one database of a running Redis or Valkey into a cluster.
package struct ImportCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Copy a database of a running Redis or Valkey into the cluster.",
        usage: "tribe import <source> [<options>]",
        discussion: """
            Copies all types with their times to live, then compares both sides. Exits with 1 and names the keys if \
            any are missing or differ, as those do that change meanwhile. Keys of the same name are replaced, so \
            it can be run again. Keys that only the target has are named too, and give exit code 1 unless you pass \
            --delete-extra or --keep-extra. The source's password may be in REDISCLI_AUTH instead of the URL.

            EXAMPLES
              tribe import redis://old:6379
              tribe import redis://old:6379 --delete-extra
              tribe import redis://old:6379/1 --database 9 --url http://10.0.0.1:8080
              tribe import rediss://default:password@example.upstash.io:6379
            """)

    /// An array, because ArgumentParser's error for a second argument would print it, password included.
    @Argument(help: "The URL of the Redis, with the number of its database at the end unless that is 0.")
    var source: [String] = []

    @Option(help: ArgumentHelp("The database to copy into. (default: the same number)", valueName: "n"))
    var database: Int?

    @Option(
        help: ArgumentHelp(
            "The cluster's Redis port as a URL. (default: the port that the node names)", valueName: "url")
    )
    var to: String?

    @Option(help: ArgumentHelp("Certificates to trust for the source. (default: the system's)", valueName: "file"))
    var sourceCa: String?

    @OptionGroup var extras: ExtraKeysOptions
    @OptionGroup var options: ClientOptions

    package init() {}

    package func validate() throws {
        guard source.count == 1 else { throw ValidationError("name one source, such as redis://old:6379") }
        if let database, !(0...22).contains(database) { throw ValidationError("--database: a number from 0 to 22") }
    }

    package func run() throws {
        try reportingFailures {
            try Self.refuseDump(source[0])
            let node = try options.client()
            let from = try RedisURL(foreign: source[0], name: "the source", trusted: sourceCa)
            let into = try node.redisURL(to, option: "--to", database: database, other: from)
            let report = try options.copy(
                from: (from, sourceCa), to: (into, node.certificatesFile), extras: extras.treatment)
            // The target of --to may be another cluster than the one that the options name.
            if to == nil || options.url != nil { Self.printWarnings(of: node) }
            try extras.requireMatch(in: report)
        }
    }

    private static func refuseDump(_ path: String) throws(CommandFailure) {
        guard let start = try? StoredFile(path).bytes(at: 0, RedisDump.startBytes), let dump = RedisDump(start: start)
        else { return }
        throw CommandFailure(kind: .usage, message: "the source is not a URL: \(dump.advice)")
    }

    /// The imported keys may not be saved, for example. Prints nothing if the token may not read the status.
    private static func printWarnings(of node: NodeClient) {
        guard let answer = try? node.request("GET", StatusCommand.path) else { return }
        HostProcess.writeToStandardError(StatusReport(answer.body)?.warningLines ?? "")
    }
}
