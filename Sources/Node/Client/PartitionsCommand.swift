package import ArgumentParser
import Reactor

/// `tribe partitions`: who holds what.
package struct PartitionsCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "partitions",
        abstract: "Show which nodes hold the partitions of cache and jobs.",
        discussion: """
            The cache has 1,024 partitions. PRIMARY OF: partitions whose writes the node orders. REPLICA OF: others \
            that it holds. TO FILL: replicas it has yet to receive. For job partitions, BEHIND counts the log \
            entries that a replica lacks.

            EXAMPLES
              tribe partitions
              tribe partitions --all
              tribe partitions --moving      # only those on their way to another node
              tribe partitions --json
            """)

    @Flag(help: "One line per cache partition.")
    var all = false

    @Flag(help: "One line per partition that is still moving.")
    var moving = false

    @OptionGroup var options: ClientOptions

    package init() {}

    package func run() throws {
        try reportingFailures {
            let answer = try options.client().request("GET", "/v1/cluster/partitions")
            guard !options.json else {
                return HostProcess.writeToStandardOutput(answer.line)
            }
            let report = try PartitionsReport(answer: answer.body)
            let jobs = try JobPartitionsReport(answer: answer.body).text(movingOnly: moving)
            let onlyJobsMove = moving && !jobs.isEmpty && !report.partitions.contains(where: \.moving)
            let cache = onlyJobsMove ? "" : moving ? report.movingLines : all ? report.lines : report.summary
            // The list of all cache partitions stays one table, for scripts.
            let tables = all && !moving ? [cache] : [cache, jobs]
            HostProcess.writeToStandardOutput(tables.filter { !$0.isEmpty }.joined(separator: "\n"))
        }
    }
}

/// The nodes that hold each partition.
struct PartitionsReport: Decodable {
    struct Partition: Decodable {
        let id: Int
        /// Nil while the partition has no primary.
        let primary: String?
        let copies: [String]
        let complete: [String]
        let reign: UInt64
        let moving: Bool

        /// The nodes that should have a complete copy but do not yet.
        var unfilled: [String] { copies.filter { !complete.contains($0) } }
    }

    /// By id.
    let partitions: [Partition]

    /// How many each node holds.
    var summary: String {
        let ids = Set(partitions.flatMap { $0.complete + $0.unfilled + ($0.primary.map { [$0] } ?? []) }).sorted()
        let rows = ids.map { id in
            [
                id, "\(partitions.count { $0.primary == id })",
                "\(partitions.count { $0.primary != id && $0.complete.contains(id) })",
                "\(partitions.count { $0.unfilled.contains(id) })",
            ]
        }
        let moving = partitions.count(where: \.moving)
        return Terminal.table([["NODE", "PRIMARY OF", "REPLICA OF", "TO FILL"]] + rows)
            + (moving == 1 ? "\n1 partition is not yet where it belongs\n" : "")
            + (moving > 1 ? "\n\(moving) partitions are not yet where they belong\n" : "")
    }

    var lines: String { lines(partitions) }

    var movingLines: String {
        let moving = partitions.filter(\.moving)
        return moving.isEmpty ? "every partition is where it belongs\n" : lines(moving)
    }

    private func lines(_ partitions: [Partition]) -> String {
        func names(_ ids: [String]) -> String { ids.isEmpty ? "-" : ids.joined(separator: ",") }
        let rows = partitions.map { partition in
            [
                "\(partition.id)", partition.primary ?? "-",
                names(partition.complete.filter { $0 != partition.primary }), names(partition.unfilled),
                "\(partition.reign)",
            ]
        }
        return Terminal.table([["PARTITION", "PRIMARY", "REPLICAS", "TO FILL", "EPOCH"]] + rows)
    }
}
