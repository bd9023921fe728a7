import CLibuv
import Glibc

/// A child process that reports its output line by line, and then its exit. Used only on its loop.
///
/// The child has its own session, so terminal signals (Ctrl-C) reach only this process, which decides what to forward.
/// To exit with its parent, a child must use `HostProcess.endWithParent` or a lifeline.
@safe
package final class ChildProcess {
    package enum Source: Sendable {
        case output, errors
    }

    /// How the child ended.
    package enum End: Sendable, Equatable, CustomStringConvertible {
        case exited(code: Int)
        case killed(signal: Int)

        package var description: String {
            switch self {
            case .exited(let code): "exited with \(code)"
            case .killed(let signal): "was ended by signal \(signal)"
            }
        }
    }

    private let loop: EventLoop
    private let handle: UnsafeMutablePointer<uv_process_t>
    private var outputs: [ChildPipe] = []
    private var input: ChildPipe?
    private var onEnd: ((End) -> Void)?
    private var end: End?
    /// Ends the wait for output that a background process holds open.
    private var lastWords: LoopTimer?

    /// How long output is awaited after the program has ended.
    private static let lastWordsTime = Interval.milliseconds(100)

    /// Starts `program`, or throws if it cannot. `onLine` gets each line of output. `onEnd` is called once, after the
    /// child's last line; lines from its background processes may still follow. The child gets `input` on standard
    /// input, `variables` on top of this process's environment, and `lifeline` as descriptor 3.
    package init(
        loop: EventLoop, program: String, arguments: [String], input: [UInt8] = [],
        variables: [(name: String, value: String)] = [], lifeline: Lifeline? = nil,
        onLine: @escaping (Source, String) -> Void, onEnd: @escaping (End) -> Void
    ) throws(UVError) {
        loop.assertInLoop()
        let pipes = try ChildPipe.make(loop: loop, ends: [.write, .read, .read])
        self.loop = loop
        self.onEnd = onEnd
        unsafe handle = .allocate(capacity: 1)
        let descriptors = pipes.map(\.childsEnd) + (lifeline.map { [$0.childsEnd] } ?? [])
        let status = spawn(program, [program] + arguments, descriptors, variables)
        // Even a failed spawn initialises the handle, so it must be closed.
        unsafe handle.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
        for pipe in pipes { pipe.closeChildsEnd() }
        if status < 0 {
            closeHandle()
            for pipe in pipes { pipe.close() }
        }
        try UV.check(status, "cannot start \(program)")
        self.input = pipes[0]
        outputs = [pipes[1], pipes[2]]
        pipes[0].writeAndClose(input)
        for (pipe, source) in zip(outputs, [Source.output, .errors]) {
            pipe.read(onLine: { onLine(source, $0) }, onEnd: { [weak self] in self?.endIfSilent() })
        }
    }

    /// Whether a process, perhaps one in the background, still holds its output open.
    package var hasOpenOutput: Bool { outputs.contains(where: \.isOpen) }

    package var identifier: Int32 { end == nil ? unsafe uv_process_get_pid(handle) : 0 }

    /// Sends a signal to the child's whole process group.
    package func send(_ signal: Signal) {
        guard identifier > 0 else { return }
        // Ignore errors, because the child may have just exited.
        _ = kill(-identifier, signal.number)
    }

    package enum Signal: Sendable {
        case terminate, kill

        fileprivate var number: Int32 {
            switch self {
            case .terminate: SIGTERM
            case .kill: SIGKILL
            }
        }
    }
}

extension ChildProcess {
    private func spawn(
        _ program: String, _ words: [String], _ descriptors: [Int32], _ variables: [(name: String, value: String)]
    ) -> Int32 {
        var options = unsafe uv_process_options_t()
        unsafe options.flags = UV_PROCESS_DETACHED.rawValue
        unsafe options.exit_cb = { handle, code, signal in
            let child = unsafe Unmanaged<ChildProcess>.fromOpaque(handle!.pointee.data).takeUnretainedValue()
            child.handleExit(signal == 0 ? .exited(code: Int(code)) : .killed(signal: Int(signal)))
        }
        var streams = unsafe [uv_stdio_container_t](repeating: uv_stdio_container_t(), count: descriptors.count)
        for (index, descriptor) in descriptors.enumerated() {
            unsafe streams[index].flags = UV_INHERIT_FD
            unsafe streams[index].data.fd = descriptor
        }
        let own = variables.isEmpty ? [] : HostProcess.environment(prefix: "")
        let environment = (own.filter { old in !variables.contains { $0.name == old.name } } + variables)
            .map { "\($0.name)=\($0.value)" }
        return unsafe Self.withPointers(to: words) { words in
            unsafe Self.withPointers(to: environment) { environment in
                unsafe streams.withUnsafeMutableBufferPointer { streams in
                    unsafe program.withCString { program in
                        unsafe options.file = program
                        unsafe options.args = words
                        if !variables.isEmpty { unsafe options.env = environment }
                        unsafe options.stdio = streams.baseAddress
                        unsafe options.stdio_count = Int32(descriptors.count)
                        return unsafe uv_spawn(loop.uv, handle, &options)
                    }
                }
            }
        }
    }

    /// Calls `body` with `texts` as a null-terminated array of C strings.
    private static func withPointers(
        to texts: [String], _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?) -> Int32
    ) -> Int32 {
        var pointers = unsafe texts.map { unsafe strdup($0) } + [nil]
        defer { for index in unsafe pointers.indices { unsafe free(pointers[index]) } }
        return unsafe pointers.withUnsafeMutableBufferPointer { unsafe body($0.baseAddress) }
    }

    private func handleExit(_ end: End) {
        self.end = end
        closeHandle()
        input?.close()
        lastWords = LoopTimer(loop: loop) { [self] in finish() }
        lastWords?.start(after: Self.lastWordsTime)
        endIfSilent()
    }

    private func endIfSilent() { if !hasOpenOutput { finish() } }

    private func finish() {
        guard let end, let onEnd else { return }
        self.onEnd = nil
        lastWords?.close()
        lastWords = nil
        for pipe in outputs { pipe.flush() }
        onEnd(end)
    }

    private func closeHandle() {
        unsafe uv_close(tribe_handle_of_process(handle)) { handle in
            let process = unsafe UnsafeMutableRawPointer(handle!).assumingMemoryBound(to: uv_process_t.self)
            unsafe Unmanaged<ChildProcess>.fromOpaque(process.pointee.data).release()
            unsafe process.deallocate()
        }
    }
}
