import Reactor
import Testing

@testable import Client

struct WorkflowTests {
    private static func time(_ second: Int) -> String { "2026-01-01T00:00:0\(second).000Z" }

    private static func attempt(_ outcome: String, at second: Int, _ message: String = "") -> String {
        #"{"number":1,"outcome":"\#(outcome)","endedAt":"\#(time(second))","error":{"message":"\#(message)"}}"#
    }

    private static func step(_ name: String, _ state: String, at second: Int, _ more: String = "") -> String {
        #"{"name":"\#(name)","state":"\#(state)","at":"\#(time(second))"\#(more)}"#
    }

    private func workflow(steps: [String], attempts: [String] = []) throws -> Workflow {
        let list = try JSONDocument(Array(#"{"steps":[\#(steps.joined(separator: ","))]}"#.utf8))
        let job = try JSONDocument(Array(#"{"attempts":[\#(attempts.joined(separator: ","))]}"#.utf8))
        return Workflow(list.root, of: job.root)
    }

    @Test func eachFailureStandsAtItsStepAndNoRunIsReleased() throws {
        let workflow = try workflow(
            steps: [
                Self.step("review", "waiting", at: 4, #","runAt":"2126-01-01T00:00:00.000Z","on":["paid","void"]"#),
                Self.step("charge", "done", at: 2, #","result":7"#),
            ],
            attempts: [
                Self.attempt("failed", at: 1, "the bank is down (in the step 'charge')"),
                Self.attempt("released", at: 2), Self.attempt("lost", at: 3),
            ])
        #expect(workflow.rows.map(\.name) == ["charge", nil, "review"])
        #expect(workflow.rows.map(\.state) == ["done", "lost", "waiting"])
        #expect(workflow.rows[0].failures.map(\.error) == ["the bank is down"])
        #expect(workflow.text.contains("waits for paid or void") && !workflow.text.contains("released"))
    }

    @Test func aStepThatHasOnlyFailedGetsOneRow() throws {
        let attempts = [1, 2].map { Self.attempt("failed", at: $0, "no (in the step 'it's' and 2 more)") }
        let rows = try workflow(steps: [], attempts: attempts).rows
        #expect(rows.map(\.name) == ["it's"] && rows[0].failures.count == 2 && rows[0].at == Self.time(2))
    }

    @Test func aJobWithoutStepsHasNoWorkflow() throws {
        #expect(try workflow(steps: [], attempts: [Self.attempt("failed", at: 1, "no")]).rows.isEmpty)
    }

    @Test func aThousandStepsShowTheirFailuresAndTheirEnd() throws {
        let steps = (0..<1_000).map { Self.step("step-\($0)", "done", at: 1) }
        let text = try workflow(steps: steps, attempts: [Self.attempt("failed", at: 1, "no (in the step 'step-3')")])
            .text
        #expect(text.contains("step-3 ") && text.contains("step-999 ") && text.contains("959 earlier steps"))
        #expect(text.split(separator: "\n").count < 50)
    }
}
