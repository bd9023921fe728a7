import ArgumentParser
import Reactor
import Web

extension JobsCommand {
    struct Rerun: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Run the completed and dead jobs of a period again.",
            discussion: """
                Counts the jobs and asks first. Their follow-ups run again too. It skips a job that has changed \
                meanwhile, that a newer one has replaced or overtaken, or that lacks the step of --from. Without \
                --type, it also skips follow-ups and jobs with children. A job that has run again ends later than \
                --ended-before, so with a fixed time there, an interrupted command can be repeated.

                EXAMPLES
                  tribe jobs rerun --queue docs --ended-after 14:05 --ended-before 14:40 \\
                    --type page --from extract
                  tribe jobs rerun --queue mail --state dead --ended-after 2h --dry-run
                """)

        @OptionGroup var filters: JobFilterOptions

        @Option(help: ArgumentHelp("Forget this step and all later ones, so that they run again.", valueName: "step"))
        var from: String?

        @Flag(help: "Do not ask.")
        var yes = false

        @Flag(help: "Only count the jobs.")
        var dryRun = false

        @OptionGroup var options: ClientOptions

        func validate() throws {
            guard ["completed", "dead", "cancelled", nil].contains(filters.stateWord) else {
                throw ValidationError("--state takes completed, dead or cancelled.")
            }
        }

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                let jobs = try find(client)
                guard !dryRun, let newest = jobs.map(\.finishedAt).max() else {
                    return show(RerunTally(), of: jobs.count)
                }

                announce(jobs.count, newest: newest)
                guard yes || Terminal.confirmOrAskForYes("Run them again?") else {
                    throw CommandFailure(kind: .negative, message: "nothing was changed")
                }
                var tally = RerunTally()
                defer { show(tally, of: jobs.count) }
                try rerun(jobs, client, &tally)
            }
        }

        /// Reads the whole list first, because each rerun changes it. The oldest job comes first.
        private func find(_ client: NodeClient) throws -> [EndedJob] {
            let parameters = try filters.parameters()
            var jobs: [String: EndedJob] = [:]
            let progress = ProgressLine()
            defer { progress.end() }
            for state in filters.stateWord == nil ? [["state=completed"], ["state=dead"]] : [[]] {
                let missing = try client.list("/v1/jobs", parameters + state) { item in
                    let job = try EndedJob(item: item)
                    jobs[job.id] = job
                    progress.show("found \(jobs.count)")
                }
                if let missing { throw CommandFailure(kind: .negative, message: String(missing.dropLast())) }
            }
            return jobs.values.sorted { $0.id < $1.id }
        }

        private func announce(_ count: Int, newest: String) {
            var notes = ["jobs to run again, with their follow-ups: \(count)"]
            if from == nil { notes.append(JobsCommand.replayNote) }
            if let end = try? Timestamp(rfc3339: newest.utf8.span) {
                let bound = TypedTime.iso(end.milliseconds + 1)
                notes.append("if this is interrupted, repeat it with --ended-before \(bound), and the start above")
            }
            HostProcess.writeToStandardError(notes.map { $0 + "\n" }.joined())
        }

        private func rerun(_ jobs: [EndedJob], _ client: NodeClient, _ tally: inout RerunTally) throws {
            let progress = ProgressLine()
            defer { progress.end() }
            // With one type, the relatives of a job are hardly among the others.
            let action = "/retry?completed=true&independent=\(filters.type == nil)"
            // One at a time, since requests that overtake each other would change the order of an ordered queue.
            for (index, job) in jobs.enumerated() {
                let answer = try client.ask("POST", JobsCommand.path(of: job.id) + action, body: job.retry(from: from))
                try tally.count(answer, of: job)
                progress.show("\(index + 1) of \(jobs.count)")
            }
        }

        private func show(_ tally: RerunTally, of count: Int) {
            guard !options.json else {
                return Terminal.print { json in
                    json.member("jobs", count)
                    for outcome in RerunTally.Outcome.allCases { json.member("\(outcome)", tally.counts[outcome] ?? 0) }
                }
            }
            HostProcess.writeToStandardOutput(Terminal.table([["\(count)", "found"]] + tally.rows))
        }
    }

    static let replayNote = "saved steps do not run again, and only replay their results. --from STEP runs them again"
}

private struct EndedJob: Decodable, Sendable {
    let id: String
    let state: String
    let finishedAt: String

    /// The condition keeps a job that has ended again meanwhile from running twice.
    func retry(from step: String?) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.object("if") { json in
                json.member("state", state)
                json.member("at", finishedAt)
            }
            if let step { json.member("from", step) }
        }
        return json.bytes
    }
}

private struct RerunTally {
    enum Outcome: CaseIterable {
        case rerun, spared, withoutStep, changed
    }

    private(set) var counts: [Outcome: Int] = [:]
    /// By the words for an operator.
    private var reasons: [String: Int] = [:]

    var rows: [[String]] { reasons.sorted { $0.key < $1.key }.map { ["\($1)", $0] } }

    mutating func count(_ answer: HTTPTransfer.Response, of job: EndedJob) throws(CommandFailure) {
        if answer.status == 200 {
            add(.rerun, "run again")
        } else if answer.hasProblem(.jobSpared), let problem = try? JSONDocument(answer.body) {
            let detail = problem.root.member("detail")?.string
            add(.spared, "skipped: \(detail ?? "")")
        } else if answer.hasProblem(.invalidBody), job.state == "dead" {
            add(.withoutStep, "skipped: It cannot start at that step. --state dead without --from continues it.")
        } else if answer.hasProblem(.invalidBody) {
            add(.withoutStep, "skipped: It has no such step, or would add its children again.")
        } else if answer.hasProblem(.conflict) || answer.hasProblem(.notFound) {
            add(.changed, "skipped: It has changed meanwhile, or is gone.")
        } else {
            throw NodeClient.failure(answer)
        }
    }

    private mutating func add(_ outcome: Outcome, _ reason: String) {
        counts[outcome, default: 0] += 1
        reasons[reason, default: 0] += 1
    }
}
