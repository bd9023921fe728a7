import Host
import JobEngine
import Reactor
import Web

/// `GET /v1/jobs/{id}/log`: the lines that a job's handlers have logged.
enum LogHandler {
    static let from = QueryParameter(
        "from", .integer(in: 0...Int(Int64.max >> 8)), "Only lines from this number on: next, from the last answer.")

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let call = JobExchange(service, exchange)
        guard let id = call.jobInPath() else { return }
        let start = exchange[from] ?? 0
        call.admit(id) {
            call.ask(.log(id, from: start), in: call.jobPartition(of: id)) { answer in
                guard case .log(let page) = answer else { return call.unexpected(answer) }
                call.answer(.ok, page.write)
            }
        }
    }
}

extension Operation {
    static let getJobLog = Operation(
        "getJobLog", "Get the log of a job",
        detail: "A job keeps at least its newest 64 KiB of lines, across all its attempts.",
        tag: .jobs, role: [.read, .jobs], parameters: [job, .query(LogHandler.from)],
        answers: [Answer(200, "Its lines, oldest first.", [.json(.object(logMembers))])],
        problems: [.notFound] + jobProblems)

    private static let logMembers: [Schema.Member] = [
        .required("lines", .array(.object(storedLine + OpenAPIComponent.lineMembers)), "The lines."),
        .required("next", .integer, "The value of from for the lines that come later."),
        .required("dropped", .integer, "How many lines of the whole log are gone."),
        .required("state", .words(JobState.allCases.map(\.word)), "The job's state."),
    ]

    private static let storedLine: [Schema.Member] = [
        .required("number", .integer, "Counts the job's lines from 0, with the dropped ones."),
        .required("attempt", .integer, "The attempt that logged it."),
        .required("startedAt", .formatted("date-time"), "When that run began."),
    ]
}

extension OpenAPIComponent {
    fileprivate static let lineMembers: [Schema.Member] = [
        .optional("time", .formatted("date-time"), "By the worker's clock. Default: when it arrives."),
        .optional("level", .words(LogLine.Level.allCases.map { "\($0)" }), "Default: info."),
        .required("text", .string, "Cut to 4 KiB."),
        .optional("fields", .any, "JSON, which is left out beyond 4 KiB."),
        .optional("step", .string, "The step that was running."),
        .optional("cut", .boolean, "true: the text has lost its end, or the fields were left out."),
    ]

    static let log = Schema.Member.optional(
        "log",
        .object([
            .required("from", .integer, "The number of the first line within this lease, which begins at 0."),
            .required("lines", .array(.object(lineMembers)), "Up to 64 KiB. A number that is repeated is ignored."),
        ]), "If the lease accepts it: lines for the job's log. They never make the request fail.")
}
