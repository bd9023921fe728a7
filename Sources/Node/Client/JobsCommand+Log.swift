import ArgumentParser
import Glibc
import Reactor

extension JobsCommand {
    struct Log: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show what a job has logged.",
            discussion: """
                Times are in UTC. --json prints one object per line.

                EXAMPLES
                  tribe jobs log 019b4c2f8a100003
                  tribe jobs log --follow 019b4c2f8a100003
                """)

        @Argument(help: "Id of the job.")
        var id: String

        @Flag(help: "Show new lines as they come, until the job has ended.")
        var follow = false

        @OptionGroup var options: ClientOptions

        /// Workers send their lines about once a second.
        private static let pauseMicroseconds: UInt32 = 500_000

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                var text = LogText()
                while HostProcess.outputError == nil {
                    let answer = try client.request("GET", JobsCommand.path(of: id) + "/log?from=\(text.next)")
                    let page = try JSONDocument(answer.body, limits: .payloads)
                    var lines = page.root.member("lines")?.elements
                    while let line = lines?.next() {
                        let shown = text.rows(of: line)
                        let rows = options.json ? [JobText.oneLine(Array(line.sourceText.utf8))] : shown
                        HostProcess.writeToStandardOutput(rows.map { $0 + "\n" }.joined())
                    }

                    let state = page.root.member("state")?.string ?? ""
                    guard follow, !["completed", "dead", "cancelled"].contains(state) else { break }
                    usleep(Self.pauseMicroseconds)
                }
                if text.next == 0 { HostProcess.writeToStandardError("tribe: the job has logged nothing\n") }
            }
        }
    }
}

/// Turns the lines of a log into text for a terminal, with a heading for each run and a note for each gap.
struct LogText {
    /// The number of the line that should come next.
    private(set) var next = 0
    private var run: String?

    mutating func rows(of line: JSONValue) -> [String] {
        func member(_ name: String) -> String { line.member(name)?.string ?? "" }
        var rows: [String] = []
        let number = Int(line.member("number")?.int64 ?? 0)
        if number > next { rows.append("-- lines dropped: \(number - next)") }
        next = number + 1
        if run != member("startedAt") {
            run = member("startedAt")
            rows.append("-- attempt \(line.member("attempt")?.int64 ?? 0), started \(member("startedAt").prefix(19))Z")
        }

        let fields: String? = line.member("fields")?.sourceText
        let parts: [String?] = [
            String(member("time").dropFirst(11).prefix(12)), member("level"),
            line.member("step")?.string.map { "[\($0)]" }, member("text"),
            fields.map { JobText.oneLine(Array($0.utf8)) },
            line.member("cut")?.boolean == true ? "(cut)" : nil,
        ]
        // Further lines of one text are indented, so that they cannot pass for lines of their own.
        let text = Terminal.printable(parts.compactMap(\.self).joined(separator: " "))
        return rows + [text.unicodeScalars.map { $0 == "\n" ? "\n    " : String($0) }.joined()]
    }
}
