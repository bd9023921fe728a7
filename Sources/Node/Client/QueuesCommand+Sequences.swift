import ArgumentParser
import Reactor

extension QueuesCommand {
    struct Sequences: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List the sequences in which jobs wait, and the job that holds each up.",
            discussion: """
                Shows up to ten of each queue: first those that a dead job blocks, then those that have waited \
                longest. --json prints one object per line.

                EXAMPLES
                  tribe queues sequences
                  tribe queues sequences webhooks
                """)

        @Argument(help: "Name of the queue. (default: all)")
        var name: String?

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                var rows = [["QUEUE", "SEQUENCE", "WAITING", "SINCE", "FIRST JOB", "LAST ERROR"]]
                for queue in try name.map({ [$0] }) ?? queuesWithCandidates(client) {
                    let answer = try client.request("GET", QueuesCommand.path(queue, "sequences"))
                    let document = try JSONDocument(answer.body, limits: .payloads)
                    var items = document.root.member("items")?.elements
                    while let item = items?.next() {
                        if options.json { HostProcess.writeToStandardOutput(item.sourceText + "\n") }
                        rows.append([Terminal.cut(queue, to: 24)] + Self.cells(item))
                    }
                }
                if !options.json { HostProcess.writeToStandardOutput(Terminal.table(rows)) }
            }
        }

        private func queuesWithCandidates(_ client: NodeClient) throws -> [String] {
            var names: [String] = []
            let missing = try client.list("/v1/queues", []) { item in
                let queue = try QueueReport(item: item)
                if queue.counts.held > 0 || queue.counts.dead > 0 { names.append(queue.name) }
            }
            if let missing { HostProcess.writeToStandardError(missing) }
            return names
        }

        private static func cells(_ sequence: JSONValue) -> [String] {
            let key = Terminal.cut(sequence.member("key")?.string ?? "", to: 40)
            let since = String((sequence.member("since")?.string ?? "").prefix(19)) + "Z"
            guard let first = sequence.member("first") else { return [key] }
            return [key, "\(sequence.count("waiting"))", since, JobText.brief(first)] + JobText.lastError(first)
        }
    }
}
