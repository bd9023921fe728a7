import Host
import JobEngine
import Reactor
import Web

/// `POST /v1/jobs/{id}/edit`: replaces a job's payload or one step's result, or forgets that step.
enum EditHandler {
    static let handle: APIRoute.Handler = { service, exchange, body in
        let call = JobExchange(service, exchange)
        let limits = JSONLimits(bytesMax: EnqueueHandlers.bodyMax(service.node))
        guard let id = call.jobInPath(), let edit = exchange.readJSON(body, limits: limits, { read(&$0, id) }) else {
            return
        }
        if case .payload(let payload) = edit.change, !call.checkPayloadSizes([payload.count]) { return }
        let author = exchange.authorName
        call.admit(id) {
            call.perform {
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

    /// A JSON null is a value here. Read as absent, it would forget the step.
    private static func read(_ fields: inout JSONFields, _ id: JobID) -> JobEdit? {
        let faults = fields.faults
        var payload: [UInt8]?
        if let value = fields.value("payload") { payload = JSONShape.source.read(value, faults) }
        let result = StepHandlers.readResult(&fields)
        let number: UInt64? = fields.optional("restore", .integer(in: 0...UInt64(Int64.max)))
        let count: Int? = fields.optional("if", .integer(in: 0...Int(Int32.max)))

        if let payload {
            _ = fields.value("step")
            for name in ["step", "result", "restore"] { fields.addFault(name, "give either payload or step") }
            return JobEdit(id: id, .payload(payload), if: count)
        }
        guard let step = fields.required("step", .jobName) else { return nil }
        if let number { return JobEdit(id: id, .restore(result, step: step, number: number), if: count) }
        return JobEdit(id: id, result.map { .result($0, step: step) } ?? .forget(step: step), if: count)
    }
}

extension JobEdit.Change {
    /// As the members of a request.
    fileprivate func write(to json: inout JSONWriter) {
        if let step { json.member("step", step) }
        if let value = self.json { json.member(step == nil ? "payload" : "result", json: value) }
        if case .restore(_, _, let number) = self { json.member("restore", number: number) }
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
        .optional("result", .any, "The step's new result, up to 64 KiB."),
        .optional("restore", .integer, "From old: puts back a step that was forgotten, or had no result."),
    ]

    static let editJob = Operation(
        "editJob", "Replace a job's payload, or the result of one step",
        detail: """
            The job keeps its id, state, place, children, waits and notifications, and nothing starts. A leased or \
            completed job gets 409. A spawn, a wait, a notification and a QStash message get 422.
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
