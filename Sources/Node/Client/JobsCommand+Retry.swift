import ArgumentParser
import Reactor
import Web

extension JobsCommand {
    struct Retry: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Retry jobs that have failed, or run delayed ones now.",
            discussion: """
                Leaves a job alone if it has completed, is in a wait, a newer job has taken its key, or its sequence \
                has gone on. The oldest job goes first.

                --from also takes a job that is in a wait, and keeps its notifications. The forgotten steps run \
                again, and a payment provider may have forgotten their idempotency keys.

                EXAMPLES
                  tribe jobs retry 019b4c2f8a100003
                  tribe jobs retry --force 019b4c2f8a100003
                  tribe jobs retry --from ship 019b4c2f8a100003
                """)

        @Argument(help: "Ids of the jobs.")
        var ids: [String]

        @Flag(help: "Also rerun a completed job, end a wait, or run a job that a newer one has replaced or overtaken.")
        var force = false

        @Flag(help: "Also rerun a completed job. The other guards stay.")
        var completed = false

        @Option(help: ArgumentHelp("Forget this step and all later ones, so that they run again.", valueName: "step"))
        var from: String?

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                var json = JSONWriter()
                json.object { json in if let from { json.member("from", from) } }
                // The jobs of a sequence or an ordered queue run in the order of their retries.
                let route = "/retry" + (force ? "?force=true" : completed ? "?completed=true" : "")
                var mayOnlyReplay = from == nil && (force || completed)
                try JobsCommand.forEach(ids.sorted(), isInOrder: true) { [body = json.bytes] _, path in
                    try client.ask("POST", path + route, body: body)
                } show: { id, answer in
                    guard !answer.hasProblem(.jobSpared) else { return try reportSpared(id, answer) }
                    guard answer.status == 200 else { throw NodeClient.failure(answer) }
                    if options.json { Terminal.print(json: answer.body) }
                    guard mayOnlyReplay, Self.hasSavedSteps(id, client) else { return }
                    mayOnlyReplay = false
                    HostProcess.writeToStandardError("tribe: \(JobsCommand.replayNote)\n")
                }
            }
        }

        private static func hasSavedSteps(_ id: String, _ client: NodeClient) -> Bool {
            struct Step: Decodable { let state: String }
            struct Steps: Decodable { let steps: [Step] }
            let found = try? client.get(JobsCommand.path(of: id) + "/steps", as: Steps.self)
            return found?.steps.contains { $0.state == "done" } == true
        }

        private func reportSpared(_ id: String, _ answer: HTTPTransfer.Response) throws {
            guard !options.json else { return Terminal.print { $0.member("spared", id) } }
            let problem = try JSONDocument(answer.body)
            let reason = problem.root.member("detail")?.string ?? ""
            HostProcess.writeToStandardError(
                Terminal.printable("tribe: left \(id) alone. \(reason) Add --force to run it.\n"))
        }
    }
}
