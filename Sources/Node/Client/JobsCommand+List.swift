import ArgumentParser
import Reactor

extension JobsCommand {
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List jobs.",
            discussion: """
                Newest first. With --state, unfinished jobs are listed in the order they will run, and dead or \
                retrying ones with their last error. SINCE: when a job became ready or finished, else when it was \
                enqueued. The line of a job that cannot start yet ends with what it waits for, and when it is due; \
                a wait may end sooner. --json prints one object per line, with the job's payload.

                EXAMPLES
                  tribe jobs list
                  tribe jobs list --queue mail --state dead --limit 100
                  tribe jobs list --search user@example.com
                  tribe jobs list --ended-after 14:05 --ended-before 14:40
                  tribe jobs list --state dead --limit 1000 --json | jq -r .id |
                    xargs tribe jobs retry
                """)

        @OptionGroup var filters: JobFilterOptions

        @Option(help: ArgumentHelp("Maximum number of jobs. (default: 20)", valueName: "number"))
        var limit: Int?

        @OptionGroup var options: ClientOptions

        func validate() throws {
            if let limit, limit < 1 { throw ValidationError("--limit: at least 1") }
        }

        func run() throws {
            try reportingFailures {
                let state = filters.stateWord
                let filters = try filters.parameters()
                // Without the payload, a pipe into `tribe jobs edit` would overwrite it with what jq makes of null.
                let words =
                    (state == "dead" || state == "retrying" ? ["lastError"] : []) + (options.json ? ["payload"] : [])
                let extras = words.isEmpty ? [] : ["with=" + words.joined(separator: ",")]
                var rows = [["ID", "QUEUE", "TYPE", "STATE", "TRIES", "SINCE"]]
                var dues: [String?] = [nil]
                let missing = try options.client().list("/v1/jobs", filters, extras: extras, max: limit ?? 20) { job in
                    if options.json {
                        HostProcess.writeToStandardOutput(JobText.oneLine(Array(job.sourceText.utf8)) + "\n")
                    } else {
                        rows.append(JobText.row(job))
                        let notes = [JobText.wait(job), JobText.due(job, now: WallClock.now)].compactMap(\.self)
                        dues.append(notes.isEmpty ? nil : notes.joined(separator: ", "))
                    }
                }
                if rows.contains(where: { $0.count > rows[0].count }) { rows[0].append("LAST ERROR") }
                for case (let index, let due?) in dues.enumerated() {
                    rows[index] += repeatElement("", count: rows[0].count - rows[index].count) + [due]
                }
                if !options.json { HostProcess.writeToStandardOutput(Terminal.table(rows)) }
                if let missing { HostProcess.writeToStandardError(missing) }
            }
        }
    }
}

extension NodeClient {
    /// Calls `body` with up to `max` items of a list, page by page. Returns a warning if the list is incomplete.
    ///
    /// - Parameter extras: parameters that only add detail. They are dropped if the node is too old to know them.
    func list(
        _ path: String, _ parameters: [String], extras: [String] = [], max: Int = .max, pageMax: Int = 1_000,
        _ body: (JSONValue) throws -> Void
    ) throws -> String? {
        var left: Int = max
        var cursor: String?
        var missing: String?
        repeat {
            let query = parameters + ["limit=\(min(left, pageMax))"] + (cursor.map { ["cursor=\($0)"] } ?? [])
            var answer = try ask("GET", path + "?" + (query + extras).joined(separator: "&"))
            if answer.status == 422, !extras.isEmpty {
                answer = try ask("GET", path + "?" + query.joined(separator: "&"))
            }
            guard answer.status == 200 else { throw Self.failure(answer) }
            let page = try JSONDocument(answer.body, limits: .payloads)
            if var items = page.root.member("items")?.elements {
                while let item = items.next() {
                    left -= 1
                    try body(item)
                }
            }
            if let parts = page.root.member("missing")?.elements {
                let noun = parts.count == 1 ? "job partition" : "job partitions"
                missing = "this list is incomplete: \(parts.count) \(noun) did not answer; see tribe status\n"
            }
            cursor = page.root.member("next")?.string
        } while cursor != nil && left > 0
        return cursor == nil ? missing : (missing ?? "") + "more may match; raise --limit\n"
    }
}
