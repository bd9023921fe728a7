import JobEngine
import Reactor

/// `tribe queues push --test`: one job that takes the same way as the application's own.
struct PushTrial {
    let queue: String
    let client: NodeClient

    private static let callTime = "30s"
    /// Each poll takes a second. Together they cover the call and a short wait for a slot.
    private static let looksMax = 45

    func run(printsJSON: Bool) throws {
        let id = try enqueue()
        // A completed job refuses this. Any other would be retried for hours.
        defer { _ = try? client.ask("POST", "/v1/jobs/\(id)/cancel") }
        for _ in 0..<Self.looksMax {
            let answer = try client.ask("GET", "/v1/jobs/\(id)?wait=1s", waitingFor: 1_000)
            guard answer.status == 200 else { throw NodeClient.failure(answer) }
            let job = try JSONDocument(answer.body)
            guard var attempts = job.root.member("attempts")?.elements, let attempt = attempts.next(),
                attempt.member("endedAt")?.string != nil
            else { continue }
            if printsJSON { Terminal.print(json: Array(attempt.sourceText.utf8)) }
            try Self.requireSuccess(of: attempt)
            if !printsJSON { HostProcess.writeToStandardOutput("the target accepted the test job \(id)\n") }
            return
        }
        throw CommandFailure(
            kind: .negative,
            message: "the test job was not pushed in \(Self.looksMax) s: see the queue's limits and `tribe status`")
    }

    private func enqueue() throws -> String {
        let rules = try client.get("/v1/queues/" + NodeClient.percentEncoded(queue), as: QueueReport.self)
        guard rules.push?.origin != nil else {
            throw CommandFailure(kind: .negative, message: "the queue '\(queue)' has no URL to push to")
        }
        guard !rules.paused else {
            throw CommandFailure(kind: .negative, message: "the queue '\(queue)' is paused")
        }
        var json = JSONWriter()
        json.object { json in
            json.member("type", JobLimits.pushTestType)
            json.member("queue", queue)
            json.member("priority", Int(JobLimits.priorityMax))
            json.member("timeout", Self.callTime)
        }
        let answer = try client.send("POST", "/v1/jobs", json.bytes)
        let job = try JSONDocument(answer.body)
        return job.root.member("id")?.string ?? ""
    }

    private static func requireSuccess(of attempt: JSONValue) throws {
        let outcome = attempt.member("outcome")?.string ?? ""
        guard outcome != "completed" else { return }
        let words = ["class", "message"].compactMap { attempt.member("error")?.member($0)?.string }
        let reason = words.isEmpty ? "it was \(outcome)" : words.joined(separator: ": ")
        let detail = attempt.member("error")?.member("detail")?.string ?? ""
        let excerpt = detail.isEmpty ? "" : "\n  " + Terminal.cut(detail, to: 200)
        throw CommandFailure(kind: .negative, message: "the test job failed: " + Terminal.plain(reason) + excerpt)
    }
}
