import Reactor
import Web

/// The steps of a job, for people.
enum StepText {
    /// A job for `tribe jobs show`. One with steps shows its workflow in place of its attempts.
    static func details(_ list: JSONValue, of job: JSONValue, behind: String? = nil) -> String {
        let workflow = Workflow(list, of: job)
        guard !workflow.rows.isEmpty else { return JobText.details(job, behind: behind) }
        let deadline = job.member("runAt")?.string ?? ""
        let wait = openWait(in: list, of: job).map { "\nwaits for \($0), \(timeLeft(until: deadline)) left\n" }
        return JobText.details(job, behind: behind, hasAttempts: false) + "\n" + workflow.text + (wait ?? "")
    }

    /// The name or the events of the wait on which the job is parked.
    private static func openWait(in list: JSONValue, of job: JSONValue) -> String? {
        guard var steps = list.member("steps")?.elements, let deadline = job.member("runAt")?.string else { return nil }
        var found: String?
        while let step = steps.next() {
            guard step.member("state")?.string == "waiting", step.member("runAt")?.string == deadline else { continue }
            found = awaited(by: step)
        }
        return found
    }

    static func awaited(by step: JSONValue) -> String {
        if step.member("children")?.boolean == true { return "its children" }
        guard var events = step.member("on")?.elements else { return Terminal.plain(step.member("name")?.string ?? "") }
        var names: [String] = []
        while let event = events.next() { names.append(event.string ?? "") }
        return Terminal.plain(names.joined(separator: " or "))
    }

    static func millisecondsLeft(until deadline: String) -> UInt64 {
        let end = (try? Timestamp(rfc3339: deadline.utf8.span)).map { UInt64(clamping: $0.milliseconds) } ?? 0
        return end - min(end, WallClock.microseconds / 1_000)
    }

    private static func timeLeft(until deadline: String) -> String {
        let seconds = millisecondsLeft(until: deadline) / 1_000
        let units: [(seconds: UInt64, name: String)] = [(86_400, "day"), (3_600, "hour"), (60, "minute")]
        let unit = units.first { $0.seconds <= seconds } ?? (1, "second")
        let count = (seconds + unit.seconds / 2) / unit.seconds
        return "\(count) \(unit.name)" + (count == 1 ? "" : "s")
    }
}
