import ArgumentParser
import Reactor
import Web

extension JobsCommand {
    struct Cancel: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Cancel jobs and their unfinished descendants, but no follow-ups.",
            discussion: """
                Held jobs go first, so that none of them starts meanwhile. A sequence waits until the handler of its \
                cancelled job has stopped, for ten minutes at most.

                EXAMPLES
                  tribe jobs cancel 019b4c2f8a100003
                  tribe jobs cancel --keep-children 019b4c2f8a100003
                """)

        @Argument(help: "Ids of the jobs.")
        var ids: [String]

        @Flag(help: "Let their children run.")
        var keepChildren = false

        @Flag(help: "Let the next job of a sequence start at once, even if the cancelled one still runs.")
        var force = false

        @Flag(help: .hidden)
        var children = false

        @OptionGroup var options: ClientOptions

        func validate() throws {
            if children, keepChildren { throw ValidationError("Give --children or --keep-children, not both.") }
        }

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                let familyTime = options.timeout == nil ? Self.familyTime : 0
                let jobs = Self.inspect(ids, client)
                let isHeld = { jobs[JobsCommand.path(of: $0)]?.isHeld == true }
                let held = ids.filter(isHeld).sorted(by: >)
                try JobsCommand.forEach(held + ids.filter { !isHeld($0) }, groupEnd: held.count) {
                    [keepChildren, force] _, path in
                    let hasFamily = !keepChildren && jobs[path]?.mayHaveChildren == true
                    // With `true`, a family that has finished is no conflict.
                    let children = hasFamily || keepChildren ? ["children=\(hasFamily)"] : []
                    let parameters = children + (force ? ["force=true"] : [])
                    let query = parameters.isEmpty ? "" : "?" + parameters.joined(separator: "&")
                    return try client.request("POST", path + "/cancel" + query, waitingFor: hasFamily ? familyTime : 0)
                } show: { _, answer in
                    try show(answer)
                }
            }
        }

        /// Milliseconds, unless `--timeout` says otherwise. A family may have millions of jobs.
        private static let familyTime = 30 * 60_000

        private func show(_ answer: HTTPTransfer.Response) throws {
            guard !options.json else { return Terminal.print(json: answer.body) }

            let document = try JSONDocument(answer.body)
            guard let count = document.root.member("cancelledChildren")?.int64, count > 0 else { return }
            HostProcess.writeToStandardOutput(
                "\(count) \(count == 1 ? "descendant was" : "descendants were") cancelled\n")
        }

        private struct Standing: Sendable {
            var isHeld = false
            var mayHaveChildren = false
        }

        /// By path. It stops at an outage, which the cancellations then report.
        private static func inspect(_ ids: [String], _ client: NodeClient) -> [String: Standing] {
            var jobs: [String: Standing] = [:]
            var rest = ids.map(JobsCommand.path)[...]
            while !rest.isEmpty {
                let group = Array(rest.prefix(jobs.isEmpty ? 1 : JobsCommand.requestsAtOnce))
                rest = rest.dropFirst(group.count)
                for (path, found) in zip(group, group.mapOnThreads { try standing(of: $0, client) }) {
                    guard let standing = try? found.get() else { return jobs }
                    jobs[path] = standing
                }
            }
            return jobs
        }

        private static func standing(of path: String, _ client: NodeClient) throws -> Standing {
            let answer = try client.ask("GET", path)
            guard answer.status < 500 else { throw NodeClient.failure(answer) }
            // Children outlive a parent that has been removed.
            guard answer.status == 200 else { return Standing(mayHaveChildren: answer.status == 404) }
            let job = try JSONDocument(answer.body, limits: .payloads)
            return Standing(
                isHeld: job.root.member("state")?.string == "held", mayHaveChildren: job.root.member("children") != nil)
        }
    }
}
