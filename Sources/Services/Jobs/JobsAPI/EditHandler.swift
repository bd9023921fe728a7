import Host
import JobEngine
import Reactor
import Web

/// `POST /v1/jobs/{id}/edit`: replaces a job's payload or one step's result, or forgets that step.
enum EditHandler {
    static func bodyMax(_ node: NodeContext) -> Int { max(EnqueueHandlers.bodyMax(node), WorkerHandlers.reportMax) }

    static let handle: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        let limits = JSONLimits(bytesMax: bodyMax(service.node))
        guard let id = call.jobInPath(), let edit = exchange.readJSON(body, limits: limits, { read(&$0, id) }) else {
            return
        }
        let author = exchange.authorName
        call.admit(id) {
            call.perform {
                var edit = edit
                if case .payload(let given) = edit.change {
                    let payload = try await innerPayload(of: given, id, call) ?? given
                    guard exchange.isAnswerable, call.checkPayloadSizes([payload.count]) else { return }
                    edit.change = .payload(payload)
                }
                guard case .edited(let count, let undo) = try await call.run(.edit(edit), in: call.jobPartition(of: id))
                else { throw Problem.unexpectedAnswer }
                call.node.audit("jobs/\(id)", by: author, edit.change.writeAudit)
                call.answer { json in
                    json.member("id", id.description)
                    json.member("edits", count)
                    json.object("old", undo.write)
                }
            }
        }
    }

    /// An operator who has read a follow-up sends its whole payload back. Returns nil for any other payload.
    private static func innerPayload(of given: [UInt8], _ id: JobID, _ call: JobExchange) async throws -> [UInt8]? {
        let new = try JSONDocument(given, limits: .payloads)
        guard let parent = new.root.member("parent")?.member("id")?.string,
            let job = try await call.details(of: [id]).first, job.summary.tags.last == JobID(parent)?.parentTag,
            FollowUpPayload(job.payload, tags: job.summary.tags) != nil
        else { return nil }

        let old = try JSONDocument(job.payload, limits: .payloads)
        guard let own = new.root.member("payload")?.sourceText,
            fields(besidePayloadIn: new) == fields(besidePayloadIn: old)
        else { throw Problem(member: "/payload", "this job is a follow-up, so only its .payload.payload can change") }
        return Array(own.utf8)
    }

    /// By value, since a tool such as jq spells strings and numbers in its own way.
    private static func fields(besidePayloadIn document: JSONDocument) -> [String: String] {
        var all: [String: String] = [:]
        guard var members = document.root.members else { return all }
        while let member = members.next() {
            if let name = member.name.string, name != "payload" { flatten(member.value, at: name, into: &all) }
        }
        return all
    }

    private static func flatten(_ value: JSONValue, at path: String, into all: inout [String: String]) {
        if var members = value.members {
            all[path] = "{"
            while let member = members.next() {
                flatten(member.value, at: "\(path)/\(member.name.string ?? "")", into: &all)
            }
        } else if var elements = value.elements {
            var index = 0
            all[path] = "["
            while let element = elements.next() {
                flatten(element, at: "\(path)/\(index)", into: &all)
                index += 1
            }
        } else {
            all[path] = value.string.map { "\"" + $0 } ?? value.double.map { "\($0)" } ?? value.sourceText
        }
    }

    /// A JSON null is a value here. Read as absent, it would forget the step.
    private static func read(_ fields: inout JSONFields, _ id: JobID) -> JobEdit? {
        let errors = fields.errors
        var payload: [UInt8]?
        if let value = fields.value("payload") { payload = JSONShape.source.read(value, errors) }
        let result = StepHandlers.readResult(&fields, .result)
        // Read as absent, a null from a script's missing field would skip the check.
        var count: Int?
        if let value = fields.value("if") { count = JSONShape<Int>.integer(in: 0...Int(Int32.max)).read(value, errors) }

        if let payload {
            _ = fields.value("step")
            for name in ["step", "result"] { fields.addError(name, "give either payload or step") }
            return JobEdit(id: id, .payload(payload), if: count)
        }
        guard let step = fields.required("step", .jobName) else { return nil }
        return JobEdit(id: id, result.map { .result($0, step: step) } ?? .forget(step: step), if: count)
    }
}

extension JobEdit.Change {
    /// As the members of a request.
    fileprivate func write(to json: inout JSONWriter) {
        if let step { json.member("step", step) }
        if let value = self.json { json.member(step == nil ? "payload" : "result", json: value) }
    }

    /// Without the values, which may be personal.
    fileprivate func writeAudit(to json: inout JSONWriter) {
        json.member("edited", step == nil ? "payload" : "step")
        if let step { json.member("step", step) }
        if case .forget = self { json.member("forgot", true) }
    }
}

extension Operation {
    private static let editMembers: [Schema.Member] = [
        .optional("payload", .any, "The new payload. Of a follow-up, only the inner payload changes."),
        .optional("step", .string, "In place of payload: a saved step. Without result, it runs again."),
        .optional("result", .any, "The step's new result, up to 1 MiB. It also puts a forgotten step back."),
    ]

    static let editJob = Operation(
        "editJob", "Replace a job's payload, or the result of one step",
        detail: """
            The job keeps its id, state, place, children, waits and notifications, and nothing starts. A leased \
            job gets 409. A spawn, a wait, a notification and a QStash message get 422.
            """,
        tag: .jobs, role: .jobs, parameters: [job],
        body: .json(
            .object(editMembers + [.optional("if", .integer, "Answer 409 unless this is the job's count of edits.")]),
            "The change."),
        answers: [
            Answer(
                200, "The job is edited.",
                [
                    .json(
                        .object([
                            .required("id", .string, "The job."),
                            .required("edits", .integer, "Its count of edits, with this one."),
                            .required("old", .object(editMembers), "The old value, as a body that undoes the edit."),
                        ]))
                ])
        ], problems: [.notFound, .conflict] + jobProblems)
}
