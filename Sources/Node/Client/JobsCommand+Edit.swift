import ArgumentParser
import Reactor
import Synchronization

extension JobsCommand {
    struct Edit: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Replace the payload of a job, or the result of one step.",
            discussion: """
                The job keeps its id, state and place, and nothing starts. With - for the id, each line of standard \
                input is an edit: {"id", "payload"}, {"id", "step", "result"} or {"id", "step"}. A line may have \
                "if", the job's count of edits. Each old value is printed as such a line before its edit is \
                sent, so the lines undo the edits.

                EXAMPLES
                  tribe jobs edit 019b4c2f8a100003 --payload '{"order":7}'
                  tribe jobs edit 019b4c2f8a100003 --step commission --result 520
                  tribe jobs list --state dead --limit 1000 --json > dead.jsonl
                  jq -c '{id, payload: (.payload | .vat = 19), if: .edits}' \\
                    dead.jsonl | tribe jobs edit - >> undo.jsonl
                  tribe jobs edit - < undo.jsonl
                """)

        @Argument(help: "Id of the job; - reads edits from standard input.")
        var id: String

        @Option(
            parsing: .unconditional, help: ArgumentHelp("The new payload; - reads standard input.", valueName: "json"))
        var payload: String?

        @Option(help: ArgumentHelp("A saved step. Without --result, it runs again.", valueName: "name"))
        var step: String?

        @Option(
            parsing: .unconditional,
            help: ArgumentHelp("The step's new result; - reads standard input.", valueName: "json"))
        var result: String?

        @OptionGroup var options: ClientOptions

        func validate() throws {
            if id == "-" {
                guard payload == nil, step == nil, result == nil else {
                    throw ValidationError("With -, the lines say what to change: leave out the options.")
                }
            } else if (payload == nil) == (step == nil) || (result != nil && step == nil) {
                throw ValidationError("Give either --payload JSON, or --step NAME with or without --result JSON.")
            }
        }

        func run() throws {
            try reportingFailures {
                let edits = id == "-" ? try EditLine.all(in: try JobsCommand.readInput()) : [try editOfOptions()]
                let client = try options.client()
                try Self.send(edits, client)
            }
        }

        /// Prints each old value before its edit is sent, so that neither Ctrl-C nor a lost answer loses it.
        private static func send(_ edits: [EditLine], _ client: NodeClient) throws {
            let olds = Mutex<[Int: Result<String?, any Error>]>([:])
            var printed: [String: String] = [:]
            try JobsCommand.forEach(
                edits.map(\.id),
                prepare: { indexes in
                    let found = indexes.mapOnThreads { try readOld(edits[$0], client) }
                    olds.withLock { $0 = Dictionary(uniqueKeysWithValues: zip(indexes, found)) }
                    printed = [:]
                    for case (let index, .success(let line?)) in zip(indexes, found) {
                        printed[edits[index].id] = line
                        HostProcess.writeToStandardOutput(line + "\n")
                    }
                },
                ask: { index, path in
                    _ = try olds.withLock { $0[index] }?.get()
                    if let error = HostProcess.outputError {
                        throw CommandFailure(kind: .negative, message: "the old value could not be written: \(error)")
                    }
                    return try send(edits[index], to: path, client)
                },
                show: { id, answer in
                    // The job may have changed since it was read, or the edit has put a forgotten step back.
                    let line = try EditLine.undoing(answer.body, of: id)
                    if line != printed[id] { HostProcess.writeToStandardOutput(line + "\n") }
                })
        }

        private static func readOld(_ edit: EditLine, _ client: NodeClient) throws -> String? {
            let path = JobsCommand.path(of: edit.id) + (edit.step == nil ? "" : "/steps")
            return try edit.undoing(before: try client.request("GET", path).body)
        }

        private static func send(_ edit: EditLine, to path: String, _ client: NodeClient) throws
            -> HTTPTransfer.Response
        {
            do {
                return try client.send("POST", path + "/edit", edit.body)
            } catch {
                guard error.isUncertain else { throw error }
                throw CommandFailure(
                    kind: error.kind, message: error.message + "; the edit may have been made", isOutage: error.isOutage
                )
            }
        }

        private func editOfOptions() throws -> EditLine {
            let value = try readJSON(payload ?? result, called: step == nil ? "payload" : "result")
            var json = JSONWriter()
            json.object { json in
                if let step { json.member("step", step) }
                guard let value else { return }
                json.key(step == nil ? "payload" : "result")
                json.raw(value.span)
            }
            return EditLine(id: id, step: step, body: json.bytes)
        }
    }
}

/// A line that `tribe jobs edit` reads or prints: the body of an edit, with the job's id. Values keep their text, so
/// that large numbers survive.
struct EditLine: Equatable, Sendable {
    let id: String
    let step: String?
    let body: [UInt8]

    private static let names = ["payload", "step", "result", "if"]

    /// Throws at the first bad line, before any job is changed.
    static func all(in text: String) throws(CommandFailure) -> [EditLine] {
        let lines = text.trimmingPrefix("\u{FEFF}").utf8.split(
            separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        var edits: [EditLine] = []
        for (index, line) in lines.enumerated() where line.contains(where: { $0 > UInt8(ascii: " ") }) {
            do throws(CommandFailure) {
                edits.append(try EditLine(Array(line)))
            } catch {
                throw CommandFailure(kind: .usage, message: "line \(index + 1) \(error.message); nothing was edited")
            }
        }
        return edits
    }

    /// The line for the answer's `old`.
    static func undoing(_ answer: [UInt8], of id: String) throws -> String {
        let document = try JSONDocument(answer, limits: .payloads)
        var json = JSONWriter()
        json.object { json in
            json.member("id", id)
            if let old = document.root.member("old") { copyMembers(of: old, to: &json) }
        }
        return JobText.oneLine(json.bytes)
    }

    /// The line that undoes this edit, from the job or its steps as they were. Nil if there is no such step.
    func undoing(before: [UInt8]) throws -> String? {
        let document = try JSONDocument(before, limits: .payloads)
        let old = step == nil ? document.root.member("payload")?.sourceText : result(in: document)
        guard let bytes = old.map({ Array($0.utf8) }) else { return nil }
        var json = JSONWriter()
        json.object { json in
            json.member("id", id)
            if let step { json.member("step", step) }
            json.key(step == nil ? "payload" : "result")
            json.raw(bytes.span)
        }
        return JobText.oneLine(json.bytes)
    }

    private func result(in document: JSONDocument) -> String? {
        guard var steps = document.root.member("steps")?.elements else { return nil }
        while let saved = steps.next() {
            guard saved.member("name")?.string == step, saved.member("state")?.string == "done" else { continue }
            return saved.member("result")?.sourceText ?? "null"
        }
        return nil
    }

    private static func copyMembers(of object: JSONValue, to json: inout JSONWriter) {
        for name in names {
            guard let value = object.member(name) else { continue }
            json.key(name)
            json.raw(value.span)
        }
    }
}

extension EditLine {
    private init(_ line: [UInt8]) throws(CommandFailure) {
        func failure(_ text: String) -> CommandFailure { CommandFailure(kind: .usage, message: text) }
        let document: JSONDocument
        do {
            document = try JSONDocument(line, limits: .payloads)
        } catch {
            throw failure("is not valid JSON (\(error.message)). Each edit takes one line, as from jq -c")
        }

        guard let id = document.root.member("id")?.string else { throw failure("has no \"id\"") }
        if let name = Self.unknownName(in: document.root) { throw failure("has the unknown field \"\(name)\"") }
        guard (document.root.member("payload") == nil) != (document.root.member("step") == nil) else {
            throw failure("needs either \"payload\" or \"step\"")
        }

        self.init(id: id, step: document.root.member("step")?.string, body: Self.body(of: document))
    }

    private static func unknownName(in object: JSONValue) -> String? {
        guard var members = object.members else { return nil }
        while let member = members.next() {
            if let name = member.name.string, name != "id", !names.contains(name) { return name }
        }
        return nil
    }

    private static func body(of line: JSONDocument) -> [UInt8] {
        var json = JSONWriter()
        json.object { copyMembers(of: line.root, to: &$0) }
        return json.bytes
    }
}
