import Reactor

/// The command of one job, with every process that it starts.
///
/// A worker that is killed cannot clean up, so a small shell waits beside each command on a `Lifeline`. When that is
/// cut, it kills the command's process group, and all processes that left the group but still carry the command's mark
/// in their environment. A command that ends by itself releases the line: its background processes live on.
final class ShellCommand {
    private let loop: EventLoop
    private let lifeline: Lifeline
    private var child: ChildProcess?
    /// Runs from SIGTERM until the end.
    private var grace: LoopTimer?
    private var end: ChildProcess.End?
    private var onEnd: ((ChildProcess.End) -> Void)?

    /// The time from SIGTERM to SIGKILL, and between two looks at whether all have ended.
    private static let graceTime = Interval.seconds(5)
    private static let lookTime = Interval.milliseconds(50)

    /// The watcher is orphaned at once, so that the command does not find it among its children.
    private static let script = #"""
        ( trap '' HUP INT TERM
          { read -r _ <&3 && exit
            for file in $(grep -lsxzF "TRIBE_JOB_RUN=$2" /proc/[0-9]*/environ); do
              file=${file%/*}; kill -9 "${file##*/}"
            done
            kill -9 0
          } & ) </dev/null >/dev/null 2>&1
        [ -n "$TRIBE_JOB_TRACE" ] || unset TRIBE_JOB_TRACE
        TRIBE_JOB_RUN=$2 exec /bin/sh -c "$1" 3<&-
        """#

    init(
        _ command: String, for job: WorkerJob, loop: EventLoop, onLine: @escaping (ChildProcess.Source, String) -> Void,
        onEnd: @escaping (ChildProcess.End) -> Void
    ) throws(UVError) {
        self.loop = loop
        self.onEnd = onEnd
        lifeline = try Lifeline()
        var random = SystemRandom()
        child = try ChildProcess(
            loop: loop, program: "/bin/sh", arguments: ["-c", Self.script, "sh", command, "\(random.next())"],
            input: job.payload + [UInt8(ascii: "\n")], variables: job.variables, lifeline: lifeline, onLine: onLine
        ) { [self] how in
            end = how
            guard grace == nil else { return }
            lifeline.release()
            finish(how)
        }
    }

    /// Sends SIGTERM, and SIGKILL to all that are left after `graceTime`, or once the shell and its output have ended.
    func stop() {
        guard grace == nil, onEnd != nil else { return }
        child?.send(.terminate)
        let deadline = loop.monotonicNow + Self.graceTime
        grace = LoopTimer(loop: loop) { [self] in
            guard loop.monotonicNow >= deadline || (end != nil && child?.hasOpenOutput == false) else { return }
            lifeline.cut()
            // The command may have killed its watcher.
            if loop.monotonicNow >= deadline + Self.graceTime { child?.send(.kill) }
            if let end { finish(end) }
        }
        grace?.start(after: Self.lookTime, every: Self.lookTime)
    }

    private func finish(_ end: ChildProcess.End) {
        grace?.close()
        let onEnd = onEnd
        grace = nil
        child = nil
        self.onEnd = nil
        onEnd?(end)
    }
}
