import ArgumentParser
import Reactor
import Web

extension JobsCommand {
    struct Retry: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Retry jobs; use --safe for those that have failed.",
            discussion: """
                With --safe, a job that has recovered is left alone. Without it, a retry also ends the job's wait, \
                and reruns a completed job. At a terminal, the command asks before it ends a wait.

                EXAMPLES
                  tribe jobs retry --safe 019b4c2f8a100003
                  tribe jobs retry --yes 019b4c2f8a100003
                """)

        @Argument(help: "Ids of the jobs.")
        var ids: [String]

        @Flag(help: "Leave a job alone if it has completed or is in a wait.")
        var safe = false

        @Flag(help: "Do not ask before ending a wait.")
        var yes = false

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                let asks = !yes && HostProcess.isTerminal(descriptor: 0) && Terminal.isOutput
                try JobsCommand.forEach(ids) { id in
                    let path = "/v1/jobs/" + NodeClient.percentEncoded(id)
                    var answer = try client.ask("POST", path + (safe || asks ? "/retry?safe=true" : "/retry"))
                    if answer.hasProblem(.jobSpared) {
                        guard !safe else { return try reportSpared(id, answer) }
                        guard let confirmed = try retryIfConfirmed(id, at: path, client) else {
                            throw CommandFailure(kind: .negative, message: "not retried")
                        }
                        answer = confirmed
                    }
                    guard answer.status == 200 else { throw NodeClient.failure(answer) }
                    if options.json { Terminal.print(json: answer.body) }
                }
            }
        }

        private func reportSpared(_ id: String, _ answer: HTTPTransfer.Response) throws {
            guard !options.json else { return Terminal.print { $0.member("spared", id) } }
            let problem = try JSONDocument(answer.body)
            let reason = problem.root.member("detail")?.string ?? ""
            HostProcess.writeToStandardError(Terminal.printable("tribe: left \(id) alone. \(reason)\n"))
        }

        /// Retries a job that a safe retry has spared, unless it changes while the question is open. Nil if declined.
        private func retryIfConfirmed(_ id: String, at path: String, _ client: NodeClient) throws
            -> HTTPTransfer.Response?
        {
            let job = try JSONDocument(try client.request("GET", path).body, limits: .payloads)
            let state = job.root.member("state")?.string ?? ""
            let deadline = job.root.member("runAt")?.string
            guard let at = state == "completed" ? job.root.member("finishedAt")?.string : deadline else {
                // The wait has ended since.
                return try client.ask("POST", path + "/retry?safe=true")
            }
            if let deadline {
                let steps = try JSONDocument(try client.ask("GET", path + "/steps").body, limits: .payloads)
                let wait = StepText.openWait(in: steps.root, of: job.root).map { "waits for \($0)" } ?? "may be waiting"
                guard Terminal.confirm("Job \(id) \(wait) until \(deadline). End that wait now?") else { return nil }
            }

            var json = JSONWriter()
            json.object { json in
                json.object("if") { json in
                    json.member("state", state)
                    json.member("at", at)
                }
            }
            return try client.send("POST", path + "/retry", json.bytes)
        }
    }
}
