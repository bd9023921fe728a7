import JobEngine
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
    /// A command ran or ended during the latest request for jobs, and may have enqueued more.
    private var wasBusy = false
    /// A limit kept jobs from the latest request.
    private var wasHeldBack = false
    private var holdWatch = HoldWatch()
    /// The delay before the next attempt to reach a node.
    private var pause = pauseMin
    /// Why it ends before it was told to.
    private var failure: CommandFailure?

    private static let logTime = Interval.seconds(1)
    private static let pauseMin = Interval.milliseconds(250)
    private static let pauseMax = Interval.seconds(10)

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
        wasBusy = !runs.isEmpty
        let plan = plan
        let room = plan.concurrency - runs.count
        loop.offload { [wasHeldBack] in
            plan.leaseJobs(max: room, wasHeldBack: wasHeldBack)
        } completion: { [self] result in
            isLeasing = false
            switch result {
            case .success(let answer):
                wasHeldBack = !holdWatch.passing(answer.holds, at: loop.monotonicNow).isEmpty
                if !wasHeldBack, !wasBusy { warn(of: answer.holds) }
                startJobs(answer.jobs)
            case .failure(let failure): leaseFailed(failure)
            }
        }
    }

    private func warn(of holds: [JobHold]) {
        for case .blocked(let queue, let id, let type, _) in holds {
            printMessage(
                "jobs are left in the ordered queue '\(queue)': they wait for job \(id), and no worker takes '\(type)'")
        }
    }

    private func startJobs(_ jobs: [WorkerJob]) {
        loop.assertInLoop()
        pause = Self.pauseMin
        guard !isStopping else {
            // It was told to stop while the node answered.
            return releaseJobs(jobs)
        }
        for job in jobs { start(job) }
        if jobs.isEmpty, plan.endsWhenEmpty, !wasHeldBack {
            // The end of each command leads to another request.
            guard runs.isEmpty else { return }
            isStopping = !wasBusy
        }
        endIfDone()
        lease()
    }

    private func releaseJobs(_ jobs: [WorkerJob]) {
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
        printMessage("\(failure.message); trying again")
        after(pause) { [self] in lease() }
        pause = min(pause * 2, Self.pauseMax)
    }

    // MARK: Running

    private func start(_ job: WorkerJob) {
        let run = JobRun(job)
        runs.append(run)
        if plan.keepsLogs, job.acceptsLog { run.log = LineBatch() }
        do {
            run.command = try ShellCommand(plan.command, for: job, loop: loop) { [self] source, line in
                // With --json standard output is this program's.
                if source == .output, !plan.printsJSON { return HostProcess.writeToStandardOutput(line + "\n") }
                HostProcess.writeToStandardError(line + "\n")
                guard source == .errors else { return }
                run.errors.add(line)
                run.log?.append(LogLine(line, at: loop.now))
            } onEnd: { [self] how in
                handleExit(run, how)
            }
        } catch {
            run.errors.add("\(error)")
            return handleExit(run, .exited(code: 127))
        }
        run.heartbeat = LoopTimer(loop: loop) { [self] in extend(run) }
        run.heartbeat?.start(after: plan.lease / 3, every: plan.lease / 3)
        if run.log != nil {
            run.logTimer = LoopTimer(loop: loop) { [self] in
                if run.extensionCount == 0, run.log?.lines.isEmpty == false { extend(run) }
            }
            run.logTimer?.start(after: Self.logTime, every: Self.logTime)
        }
        guard let time = timeLimit(of: job) else { return }
        run.timeout = LoopTimer(loop: loop) {
            run.isTimedOut = true
            run.command?.stop()
        }
        run.timeout?.start(after: time)
    }

    private func timeLimit(of job: WorkerJob) -> Interval? { [plan.timeout, job.timeout].compactMap(\.self).min() }

    /// Goes on until the command has ended, because that keeps the sequence of a cancelled job waiting.
    private func extend(_ run: JobRun) {
        let plan = plan
        let job = run.job
        // The lines stay until a node has them, and it ignores those that it gets twice.
        let log = run.log
        run.extensionCount += 1
        loop.offload {
            plan.report("extend", job, log: log) { $0.member("lease", "\(plan.lease)ms") }
        } completion: { [self] status in
            run.extensionCount -= 1
            if let log, (200..<500).contains(status), status != 429 { run.log?.drop(before: log.end) }
            // Silence is no reason to stop: a cluster that comes back takes the late report, and the work is done once.
            guard status == 404 || status == 409, !run.isLost, let command = run.command else { return }
            printMessage("job \(job.id) was cancelled or given to another worker: stopping its command")
            run.isLost = true
            command.stop()
        }
    }

    private func handleExit(_ run: JobRun, _ how: ChildProcess.End) {
        loop.assertInLoop()
        run.heartbeat?.close()
        run.timeout?.close()
        run.logTimer?.close()
        run.logTimer = nil
        run.heartbeat = nil
        run.timeout = nil
        run.command = nil
        guard !run.isLost else { return reportStop(of: run) }
        var outcome = JobOutcome(how, run.errors, discardCode: plan.discardCode)
        if run.isTimedOut, let time = timeLimit(of: run.job) {
            outcome = JobOutcome(timeout: time.milliseconds, run.errors)
        }
        settle(run, outcome, until: loop.monotonicNow + plan.lease)
    }

    /// Lets the sequence of a cancelled job go on. One try is enough, since the wait also ends with the lease.
    private func reportStop(of run: JobRun) {
        loop.offload { [plan, job = run.job, log = run.log] in
            plan.report("release", job, log: log)
        } completion: { [self] _ in
            finish(run, "lost")
        }
    }

    /// Insists until a node answers: a job that is done but not noted as such would be done again, and nodes take late
    /// reports. Only a worker that is to end gives up at `deadline`.
    private func settle(_ run: JobRun, _ outcome: JobOutcome, until deadline: MonotonicTime) {
        let plan = plan
        let job = run.job
        loop.offload { [log = run.log] in
            plan.report(outcome.word, job, log: log, outcome.write)
        } completion: { [self] status in
            guard status == 0 || status >= 500 || status == 429 else {
                return finish(run, status == 200 ? outcome.name : "lost")
            }
            guard loop.monotonicNow < deadline || !(isStopping || plan.endsWhenEmpty) else {
                return finish(run, "lost")
            }
            after(.seconds(1)) { [self] in settle(run, outcome, until: deadline) }
        }
    }

    private func finish(_ run: JobRun, _ outcome: String) {
        loop.assertInLoop()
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
            printMessage("job \(job.id) (\(job.type), attempt \(job.attempt)): \(outcome)")
        }
        endIfDone()
        lease()
    }

    // MARK: Ending

    /// The first time it waits for the commands that run, the second time it ends them.
    private func stop() {
        // The end of this process cuts the lifelines of all commands.
        if isStopping { return end.signal(code: 1) }
        isStopping = true
        endIfDone()
    }

    /// A request for jobs that still waits is let go: the node takes it back when this program has ended.
    private func endIfDone() {
        if isStopping, runs.isEmpty { end.signal(code: 0) }
    }

    private func after(_ delay: Interval, _ action: @escaping () -> Void) {
        var timer: LoopTimer?
        timer = LoopTimer(loop: loop) {
            timer?.close()
            timer = nil
            action()
        }
        timer?.start(after: delay)
    }

    private func printMessage(_ text: String) {
        HostProcess.writeToStandardError("tribe: \(Terminal.printable(text))\n")
    }
}

/// A job and the command that does it.
private final class JobRun {
    let job: WorkerJob
    /// Nil once it has ended, as are the timers.
    var command: ShellCommand?
    /// Extends the lease.
    var heartbeat: LoopTimer?
    var timeout: LoopTimer?
    /// A node has said that another worker has the job, or that nobody is to do it.
    var isLost = false
    var isTimedOut = false
    var errors = ErrorOutput()
    /// The lines that no node has confirmed. Nil unless the job keeps a log.
    var log: LineBatch?
    var logTimer: LoopTimer?
    /// The extensions that are under way.
    var extensionCount = 0

    init(_ job: WorkerJob) { self.job = job }
}
