import JobEngine
import Web

// The routes about steps, as `/openapi.json` describes them.

extension Operation {
    static let listSteps = Operation(
        "listSteps", "List the steps of a job",
        tag: .jobs, role: [.read, .jobs], parameters: [job],
        answers: [
            Answer(
                200, "Its results and waits.",
                [.json(.object([.required("steps", .array(.component(.step)), "In the order of their creation.")]))])
        ],
        problems: [.notFound, .conflict] + jobProblems)

    static let saveStep = changingStep(
        "saveStep", "Save the result of a step",
        detail: "The first result stands. It renews the lease, and gives the job all its attempts again.",
        [OpenAPIComponent.leaseToken, .optional("result", .any, "JSON of up to 1 MiB."), OpenAPIComponent.log],
        problems: [.leaseLost, .jobCancelled])

    static let waitInJob = changingStep(
        "waitInJob", "Wait for a notification or a deadline",
        detail: "If the answer is waiting, the lease has ended, and the job is leased again when the wait is over.",
        [
            OpenAPIComponent.leaseToken, OpenAPIComponent.log,
            .optional("delay", .component(.duration), "How long to wait at most. A wait keeps its first deadline."),
            .optional("runAt", .formatted("date-time"), "The deadline, in place of a delay. One of the two is needed."),
            .optional("on", .array(.string), "1 to 16 other names. The earliest notification of any ends the wait."),
            .optional(
                "children", .boolean, "true, in place of on: wait until none of the job's children is unfinished."),
        ], problems: [.leaseLost, .jobCancelled])

    static let spawnChildren = changingStep(
        "spawnChildren", "Add children to a job",
        detail: "Saves a step whose result is their count. If that step exists, nothing is added.",
        [
            OpenAPIComponent.leaseToken, OpenAPIComponent.log,
            .required(
                "jobs", .array(.component(.newJob)), "Up to 1,000 for its queue, without unique, debounce or replace."),
        ], headers: [.trace], problems: [.leaseLost, .jobCancelled])

    static let notifyJob = changingStep(
        "notifyJob", "Notify a job",
        detail: "It ends the wait of this name, or is kept until the job reaches it. The first outcome stands.",
        [stepResult], problems: [])

    static let stepResult = Schema.Member.optional("result", .any, "JSON of up to 64 KiB.")

    private static func changingStep(
        _ id: String, _ summary: String, detail: String, _ members: [Schema.Member], headers: [Parameter] = [],
        problems: [ProblemCode]
    ) -> Operation {
        Operation(
            id, summary, detail: detail, tag: .jobs, role: .jobs, parameters: [job] + headers,
            body: .json(.object([OpenAPIComponent.stepName] + members), "The step."),
            answers: [Answer(200, "The step that stands.", [.json(.component(.step))])],
            problems: [.notFound, .conflict] + problems + jobProblems)
    }
}

extension OpenAPIComponent {
    static let stepName = Schema.Member.required(
        "name", .string, "Unique among the job's results, or among its waits.")

    fileprivate static let step = OpenAPIComponent("Step") {
        .object([
            stepName,
            .required(
                "state", .words(JobStep.State.allCases.map { "\($0)" }), "done for a result; the others are waits."),
            .required("at", .formatted("date-time"), "When it entered this state."),
            .optional("result", .any, "As it was saved or notified."),
            .optional("runAt", .formatted("date-time"), "The deadline of a wait."),
            .optional("on", .array(.string), "The events of a wait that lists some."),
            .optional("children", .boolean, "true for a wait for children. Its result counts them by outcome."),
            .optional("event", .string, "The event that has ended such a wait. The result is that event's."),
        ])
    }
}
