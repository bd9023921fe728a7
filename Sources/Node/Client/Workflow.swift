import Reactor

/// A job's steps and attempts as its author thinks of them: one row for each step and wait, in the order of time, with
/// each failure at the step that failed. `workflowOf` in the dashboard's steps.js follows the same rules.
struct Workflow {
    struct Row {
        /// Nil for a failure that names no step.
        var name: String?
        /// A step and a wait can have the same name.
        var isWait = false
        var state = ""
        var at = ""
        /// The row's outcome, or the event that it awaits.
        var note = ""
        /// Oldest first.
        var failures: [Failure] = []
    }

    struct Failure {
        let title: String
        let error: String
        var detail: String?
    }

    /// Empty if the job has no steps.
    private(set) var rows: [Row] = []
    /// The node keeps only the latest attempts, so earlier failures may be missing.
    private var mayLackFailures = false

    private static let attemptsKeptMax = 10
    /// Longer workflows show their last rows, and every earlier one with a failure.
    private static let rowsShownMax = 40

    init(_ list: JSONValue, of job: JSONValue) {
        var steps = list.member("steps")?.elements
        let isOver = job.member("finishedAt") != nil
        while let step = steps?.next() { rows.append(Row(step, isJobOver: isOver)) }

        let savedCount = rows.count
        var attempts = job.member("attempts")?.elements
        mayLackFailures = attempts?.count ?? 0 >= Self.attemptsKeptMax
        while let attempt = attempts?.next() { add(attempt, savedCount: savedCount) }

        // Times have one format and length, and the sort is stable.
        rows = rows.contains { $0.name != nil } ? rows.sorted { $0.at < $1.at } : []
    }

    private mutating func add(_ attempt: JSONValue, savedCount: Int) {
        guard let outcome = attempt.member("outcome")?.string, outcome == "failed" || outcome == "lost" else { return }
        let error = attempt.member("error")
        let (message, place) = Self.split(error?.member("message")?.string ?? "")
        let known = rows.firstIndex { $0.name != nil && $0.name == place.name && $0.isWait == place.isWait }
        if known == nil { rows.append(place) }
        let index = known ?? rows.count - 1

        let end = attempt.member("endedAt")?.string ?? ""
        let worker = attempt.member("worker")?.string.map { " on \($0)" } ?? ""
        let verb = outcome == "lost" ? "was lost" : "failed"
        rows[index].failures.append(
            Failure(
                title: "attempt \(attempt.member("number")?.int64 ?? 0) \(verb) at \(end)\(worker)",
                error: Self.joined(error?.member("class")?.string, message), detail: error?.member("detail")?.string))
        guard index >= savedCount else { return }
        rows[index].state = outcome
        rows[index].at = end
    }

    /// The clients end an error's message with ` (in the step 'NAME')` or ` (in the wait 'NAME' and 2 more)`.
    private static func split(_ message: String) -> (message: String, place: Row) {
        for kind in ["step", "wait"] {
            guard message.hasSuffix(")"), let start = message.ranges(of: " (in the \(kind) '").last,
                let end = message.lastIndex(of: "'"), end > start.upperBound
            else { continue }
            let name = String(message[start.upperBound..<end])
            return (String(message[..<start.lowerBound]), Row(name: name, isWait: kind == "wait"))
        }
        return (message, Row())
    }

    fileprivate static func joined(_ kind: String?, _ message: String?) -> String {
        [kind, message].compactMap(\.self).filter { !$0.isEmpty }.joined(separator: ": ")
    }

    // MARK: Text

    var text: String {
        let firstShown = rows.count - Self.rowsShownMax
        let shown = rows.enumerated().filter { $0 >= firstShown || !$1.failures.isEmpty }.map(\.element)
        let cells = shown.map { row in
            [row.name ?? "(the handler)", row.state, row.at].map(Terminal.plain) + [Terminal.printable(row.note)]
        }
        let table = Terminal.table([["STEP", "STATE", "AT", "RESULT"]] + cells).split(separator: "\n").map(String.init)

        var lines = [table[0]]
        var stacks = RepeatedStacks()
        for (line, row) in zip(table.dropFirst(), shown) {
            lines += [line] + row.failures.flatMap { $0.lines(&stacks) }
        }
        if shown.count < rows.count { lines.append("\(rows.count - shown.count) earlier steps are only in --json") }
        if mayLackFailures { lines.append("earlier failures may be missing: Tribe keeps a job's last ten runs") }
        return lines.joined(separator: "\n") + "\n"
    }
}

extension Workflow.Row {
    fileprivate init(_ step: JSONValue, isJobOver: Bool) {
        self.init(name: step.member("name")?.string ?? "", state: step.member("state")?.string ?? "")
        at = step.member("at")?.string ?? ""
        isWait = state != "done"
        let result = [step.member("event")?.string, step.member("result")?.sourceText].compactMap(\.self)
        note = Terminal.plain(result.joined(separator: " "))

        if state == "waiting" {
            // A node leaves a wait in this state until the job runs again.
            let isDue = StepText.millisecondsLeft(until: step.member("runAt")?.string ?? "") == 0
            state = isJobOver ? "unfinished" : isDue ? "elapsed" : state
            note = Terminal.plain((state == "waiting" ? "waits for " : "waited for ") + StepText.awaited(by: step))
        } else if isWait, step.member("children")?.boolean == true {
            state = "joined"
        } else if !isWait, let failure = step.member("result")?.member("$tribe.failure") {
            state = "failed"
            let error = Workflow.joined(failure.member("name")?.string, failure.member("message")?.string)
            note = Terminal.plain("gave up, and returned to the handler: \(error)")
        }
    }
}

extension Workflow.Failure {
    fileprivate func lines(_ stacks: inout RepeatedStacks) -> [String] {
        let details = [error, stacks.shown(detail ?? "")].flatMap { Terminal.printable($0).split(separator: "\n") }
        return ["  " + Terminal.plain(title)] + details.map { "    " + $0 }
    }
}
