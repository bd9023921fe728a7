import ArgumentParser
import Reactor

extension JobsCommand {
    struct Notify: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Send a job the notification that it waits for.",
            discussion: """
                A notification that comes early is kept, and the first one of each name stands. Exits with 1 if the \
                wait has already run out. See docs/steps.md.

                EXAMPLES
                  tribe jobs notify 019b4c2f8a100003 approved
                  tribe jobs notify 019b4c2f8a100003 review '{"stars":5}'
                """)

        @Argument(help: "Id of the job.")
        var id: String

        @Argument(help: "Name of the event.")
        var name: String

        @Argument(help: "JSON for the handler; - reads standard input.")
        var data: String?

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let data = try readJSON(data, called: "data")
                var json = JSONWriter()
                json.object { json in
                    json.member("name", name)
                    guard let data else { return }
                    json.key("result")
                    json.raw(data.span)
                }
                let path = "/v1/jobs/\(NodeClient.percentEncoded(id))/notify"
                let answer = try options.client().send("POST", path, json.bytes)
                if options.json { Terminal.print(json: answer.body) }

                let step = try JSONDocument(answer.body, limits: .payloads)
                guard step.root.member("state")?.string == "notified" else {
                    throw CommandFailure(kind: .negative, message: "too late: the wait for \(name) has run out")
                }
                guard !options.json else { return }
                let standing = step.root.member("result")?.sourceText ?? "no data"
                HostProcess.writeToStandardOutput(Terminal.printable("\(name) is notified, with \(standing)") + "\n")
            }
        }
    }
}
