import Reactor

/// The end of a command's standard error, and the line in it that most likely names the reason.
struct ErrorOutput {
    private(set) var lines: [String] = []
    private(set) var reason: String?

    /// Together they stay below the 16 KiB that a node keeps of an error.
    private static let linesMax = 24
    private static let lineBytesMax = 600

    mutating func add(_ line: String) {
        let line = Self.shortened(line)
        lines.append(line)
        if lines.count > Self.linesMax { lines.removeFirst() }
        // Node.js and Bun follow the error with an indented stack, its properties and their own version.
        guard let first = line.first, !first.isWhitespace, first != "}", first != "]",
            !line.hasPrefix("Node.js v"), !line.hasPrefix("Bun v")
        else { return }
        reason = line
    }

    /// Keeps both ends: a bundler puts a whole program on one line, and the error after it.
    private static func shortened(_ line: String) -> String {
        guard line.utf8.count > lineBytesMax else { return line }
        let half = lineBytesMax / 2
        return String(decoding: line.utf8.prefix(half) + " … ".utf8.map(\.self) + line.utf8.suffix(half), as: UTF8.self)
    }
}

/// How a command's end settles its job.
struct JobOutcome: Sendable, Equatable {
    let name: String
    /// The last part of the route.
    let word: String
    private var kind = "command"
    private(set) var message = ""
    private var detail = ""

    init(_ end: ChildProcess.End, _ errors: ErrorOutput, discardCode: Int?) {
        guard end != .exited(code: 0) else {
            name = "completed"
            word = "complete"
            return
        }
        name = discardCode.map { end == .exited(code: $0) } ?? false ? "discarded" : "failed"
        word = "fail"
        message = errors.reason ?? errors.lines.last { !$0.isEmpty } ?? "the command \(end)"
        detail = (["the command \(end)"] + errors.lines).joined(separator: "\n")
    }

    /// The command was stopped after `milliseconds`, so its exit code says nothing.
    init(timeout milliseconds: UInt64, _ errors: ErrorOutput) {
        name = "failed"
        word = "fail"
        kind = "timeout"
        message = "the command did not end within \(DurationText.render(.milliseconds(milliseconds))) (--timeout)"
        detail = errors.lines.joined(separator: "\n")
    }

    func write(to json: inout JSONWriter) {
        guard word == "fail" else { return }
        json.object("error") { json in
            json.member("class", kind)
            json.member("message", message)
            json.member("detail", detail)
        }
        if name == "discarded" { json.member("retry", false) }
    }
}
