import Reactor

/// Leases jobs, runs the command for each, and settles them.
///
/// Requests block a thread of libuv's pool each, so that the loop is free for the commands that run.
final class JobWorker: @unchecked Sendable {
    // Used on its loop, but for `init` and `run`, which wait for calls on it.

    private let plan: WorkerPlan
    private let loop: EventLoop
    private let end = ExitSignal()
    private var runs: [JobRun] = []
    private var isLeasing = false
    private var isStopping = false
    /// Milliseconds until the next attempt to reach a node.
    private var pause = pauseMin
    /// Why it ends before it was told to.
    private var failure: CommandFailure?

    private static let pauseMin: UInt64 = 250
    private static let pauseMax: UInt64 = 10_000

    init(_ plan: WorkerPlan) throws {
        self.plan = plan
        loop = try EventLoop(index: 0)
    }

    /// Works until it is told to stop, and returns the exit code. Throws why it could not go on.
    func run() throws(CommandFailure) -> Int32 {
        loop.wait { [self] in
            for name in [LoopSignal.Name.terminate, .interrupt] {
                _ = LoopSignal(loop: loop, name: name) { [self] in stop() }
            }
            lease()
        }
        let code = end.wait()
        if let failure = loop.wait(for: { [self] in failure }) { throw failure }
        return code
    }

    // MARK: Leasing

    private func lease() {
        guard !isStopping, !isLeasing, runs.count < plan.concurrency else { return }
        isLeasing = true
        let (plan, room) = (plan, plan.concurrency - runs.count)
        loop.offload {
            plan.leaseJobs(max: room)
        } completion: { [self] result in
            isLeasing = false
            switch result {
            case .success(let jobs): take(jobs)
            case .failure(let failure): leaseFailed(failure)
            }
        }
    }

    private func take(_ jobs: [WorkerJob]) {
        pause = Self.pauseMin
        guard !isStopping else {
            // It was told to stop while the node answered.
            return giveBack(jobs)
        }
        for job in jobs { start(job) }
        if jobs.isEmpty, plan.endsWhenEmpty { isStopping = true }
        endIfDone()
        lease()
    }

    private func giveBack(_ jobs: [WorkerJob]) {
        let plan = plan
        loop.offload {
            for job in jobs { _ = plan.report("release", job) }
        } completion: { [self] _ in
            endIfDone()
        }
    }

    /// Goes on trying while no node answers or it is overloaded; a wrong token or queue will not mend itself.
    private func leaseFailed(_ failure: CommandFailure) {
        guard !isStopping else { return endIfDone() }
        if failure.kind == .forbidden || failure.kind == .usage || plan.endsWhenEmpty {
            self.failure = failure
            isStopping = true
            return endIfDone()
        }
        say("\(failure.message); trying again")
        after(pause) { [self] in lease() }
        pause = min(pause * 2, Self.pauseMax)
    }

    // MARK: Running

    private func start(_ job: WorkerJob) {
        let run = JobRun(job)
        runs.append(run)
        do {
            run.child = try ChildProcess(
                loop: loop, program: "/bin/sh", arguments: ["-c", plan.command], input: job.payload,
                variables: job.variables
            ) { [self] source, line in
                // With --json standard output is this program's.
                if source == .output, !plan.printsJSON { return HostProcess.writeToStandardOutput(line + "\n") }
                HostProcess.writeToStandardError(line + "\n")
                if source == .errors { run.note(line) }
            } onEnd: { [self] how in
                ended(run, how)
            }
        } catch {
            run.note("\(error)")
            return ended(run, .exited(code: 127))
        }
        let heartbeat = LoopTimer(loop: loop) { [self] in extend(run) }
        heartbeat.start(after: plan.lease / 3, every: plan.lease / 3)
        run.heartbeat = heartbeat
    }

    private func extend(_ run: JobRun) {
        guard !run.isLost else {
            run.child?.send(.kill)
            return
        }
        let (plan, job) = (plan, run.job)
        loop.offload {
            plan.report("extend", job) { $0.member("lease", "\(plan.lease)ms") }
        } completion: { [self] status in
            guard status == 404 || status == 409, run.heartbeat != nil else { return }
            say("job \(job.id) was cancelled or given to another worker: stopping its command")
            run.isLost = true
            run.child?.send(.terminate)
        }
    }

    private func ended(_ run: JobRun, _ how: ChildProcess.End) {
        run.heartbeat?.close()
        run.heartbeat = nil
        run.child = nil
        guard !run.isLost else { return finish(run, "lost") }
        settle(run, JobOutcome(how, run.errors, discardCode: plan.discardCode), until: loop.monotonicNow + plan.lease)
    }

    /// Insists for as long as the lease lasts: a job that is done but not noted as such would be done again.
    private func settle(_ run: JobRun, _ outcome: JobOutcome, until deadline: UInt64) {
        let (plan, job) = (plan, run.job)
        loop.offload {
            plan.report(outcome.word, job, outcome.write)
        } completion: { [self] status in
            guard status == 0 || status >= 500 || status == 429 else {
                return finish(run, status == 200 ? outcome.name : "lost")
            }
            guard loop.monotonicNow < deadline else { return finish(run, "lost") }
            after(1_000) { [self] in settle(run, outcome, until: deadline) }
        }
    }

    private func finish(_ run: JobRun, _ outcome: String) {
        runs.removeAll { $0 === run }
        let job = run.job
        if plan.printsJSON {
            Terminal.print { json in
                for (name, text) in [("id", job.id), ("queue", job.queue), ("type", job.type), ("outcome", outcome)] {
                    json.member(name, text)
                }
                json.member("attempt", job.attempt)
            }
        } else {
            say("job \(job.id) (\(job.type), attempt \(job.attempt)): \(outcome)")
        }
        endIfDone()
        lease()
    }

    // MARK: Ending

    /// The first time it waits for the commands that run, the second time it ends them.
    private func stop() {
        if isStopping {
            for run in runs { run.child?.send(.kill) }
            return end.signal(code: 1)
        }
        isStopping = true
        endIfDone()
    }

    /// A request for jobs that still waits is let go: the node takes it back when this program has ended.
    private func endIfDone() {
        if isStopping, runs.isEmpty { end.signal(code: 0) }
    }

    private func after(_ milliseconds: UInt64, _ action: @escaping () -> Void) {
        var timer: LoopTimer?
        timer = LoopTimer(loop: loop) {
            timer?.close()
            timer = nil
            action()
        }
        timer?.start(after: milliseconds)
    }

    private func say(_ text: String) { HostProcess.writeToStandardError("tribe: \(text)\n") }
}

/// A job and the command that does it.
private final class JobRun {
    let job: WorkerJob
    var child: ChildProcess?
    /// Extends the lease; nil once the command has ended.
    var heartbeat: LoopTimer?
    /// Another worker has the job, or nobody is to do it.
    var isLost = false
    /// The last lines of the command's standard error.
    private(set) var errors: [String] = []

    private static let linesMax = 20

    init(_ job: WorkerJob) { self.job = job }

    func note(_ line: String) {
        errors.append(line)
        if errors.count > Self.linesMax { errors.removeFirst() }
    }
}

/// How a command's end settles its job.
struct JobOutcome: Sendable, Equatable {
    let name: String
    /// The last part of the route.
    let word: String
    private var message = ""
    private var detail = ""

    init(_ end: ChildProcess.End, _ errors: [String], discardCode: Int?) {
        guard end != .exited(code: 0) else {
            (name, word) = ("completed", "complete")
            return
        }
        name = discardCode.map { end == .exited(code: $0) } ?? false ? "discarded" : "failed"
        word = "fail"
        message = errors.last { !$0.isEmpty } ?? "the command \(end)"
        detail = (["the command \(end)"] + errors).joined(separator: "\n")
    }

    func write(to json: inout JSONWriter) {
        guard word == "fail" else { return }
        json.object("error") { json in
            json.member("class", "command")
            json.member("message", message)
            json.member("detail", detail)
        }
        if name == "discarded" { json.member("retry", false) }
    }
}
