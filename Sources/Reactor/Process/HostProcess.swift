import CLibuv
import Glibc
import Synchronization

/// Operating system information about this process and its machine.
package enum HostProcess {
    /// Makes a write to a closed socket, or past the file size limit, return an error instead of killing the process.
    package static func ignoreBrokenPipes() {
        _ = signal(SIGPIPE, SIG_IGN)
        _ = signal(SIGXFSZ, SIG_IGN)
    }

    /// Enlarges libuv's thread pool, which reads files and resolves names. Its default of four threads is less than the
    /// number of watched files, each of which blocks a thread while a network folder hangs. This changes the
    /// environment, so call it before starting any threads.
    package static func makeThreadsForFiles() {
        _ = unsafe setenv("UV_THREADPOOL_SIZE", "12", 0)
    }

    /// Gives other users no access to the files that this process creates, including those of libraries such as SQLite.
    package static func keepNewFilesPrivate() { umask(0o077) }

    /// Keeps the process alive if its terminal closes, or if a reload signal arrives before it can be handled.
    package static func ignoreHangups() {
        _ = signal(SIGHUP, SIG_IGN)
    }

    /// Makes the allocator return freed blocks of 4 MiB or more to the system, and the top of a heap once 16 MiB of it
    /// are free. By default it raises these thresholds as blocks are freed, up to 32 and 64 MiB. Much lower ones would
    /// cost a page fault for every 4 KiB of each large value.
    package static func returnLargeBlocks() {
        tribe_return_blocks_from(4 << 20, 16 << 20)
    }

    /// Raises the soft limit of open files to the hard one, and returns the resulting limit.
    package static func raiseDescriptorLimit() -> Int {
        var limit = rlimit()
        guard unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 1_024 }
        limit.rlim_cur = limit.rlim_max
        _ = unsafe setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        _ = unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        return Int(clamping: limit.rlim_cur)
    }

    /// Bytes of memory that are in RAM.
    package static var residentBytes: Int {
        var bytes = 0
        return unsafe uv_resident_set_memory(&bytes) == 0 ? bytes : 0
    }

    /// Bytes that this process may use: the machine's, or less if a control group says so.
    package static var memoryLimit: Int {
        let machine = Int(clamping: uv_get_total_memory())
        return min(machine, controlGroup.memoryMax ?? machine)
    }

    /// Cores that this process may keep busy: those that it may run on, or fewer if a control group says so.
    package static let coreCount: Int = {
        // libuv 1.50 scales its own count by `cpu.weight`, which is a share and no limit.
        let cores = tribe_allowed_processors()
        return max(1, min(cores, controlGroup.coresMax ?? cores))
    }()

    private static var controlGroup: ControlGroup {
        ControlGroup(membership: contents(ofFile: "/proc/self/cgroup") ?? "") { contents(ofFile: $0) }
    }

    /// Seconds of processor time, in user mode and in the kernel.
    package static var processorSeconds: (user: Double, system: Double) {
        var usage = uv_rusage_t()
        guard unsafe uv_getrusage(&usage) == 0 else { return (0, 0) }
        func seconds(_ time: uv_timeval_t) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1e6 }
        return (seconds(usage.ru_utime), seconds(usage.ru_stime))
    }

    /// Milliseconds since 1970.
    package static var wallMilliseconds: Int64 {
        var wall = timespec()
        unsafe clock_gettime(CLOCK_REALTIME, &wall)
        return Int64(wall.tv_sec) * 1_000 + Int64(wall.tv_nsec) / 1_000_000
    }

    /// The monotonic time in milliseconds.
    package static var monotonicMilliseconds: Int {
        var time = timespec()
        unsafe clock_gettime(CLOCK_MONOTONIC, &time)
        return time.tv_sec * 1_000 + time.tv_nsec / 1_000_000
    }

    package static func isTerminal(descriptor: Int32) -> Bool { isatty(descriptor) == 1 }

    /// The size of the terminal on standard output. Nil if there is no terminal, or it reports no size.
    package static var terminalSize: (columns: Int, lines: Int)? {
        var size = winsize()
        guard unsafe ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else {
            return nil
        }
        return (Int(size.ws_col), Int(size.ws_row))
    }

    /// Writes all of `text` to standard error, in one call unless the kernel takes it in pieces.
    package static func writeToStandardError(_ text: String) {
        write(Array(text.utf8), to: STDERR_FILENO)
    }

    /// Exits without running the libraries' exit handlers, which would tear down state that other threads still use.
    /// Output is unbuffered, so none is lost.
    package static func endAtOnce(_ code: Int32) -> Never { _exit(code) }

    package static func writeToStandardOutput(_ text: String) {
        writeToStandardOutput(Array(text.utf8))
    }

    package static func writeToStandardOutput(_ bytes: [UInt8]) {
        if !write(bytes, to: STDOUT_FILENO) { outputErrno.store(errno, ordering: .relaxed) }
    }

    /// The reason a write to standard output failed, such as a full disk. Nil if all writes succeeded.
    package static var outputError: String? {
        let error = outputErrno.load(ordering: .relaxed)
        return error == 0 ? nil : unsafe String(cString: strerror(error))
    }

    private static let outputErrno = Atomic<Int32>(0)

    /// Returns false, with `errno` set, if it could not write everything.
    @discardableResult
    private static func write(_ bytes: [UInt8], to descriptor: Int32) -> Bool {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = unsafe rest.withUnsafeBytes { unsafe Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return false }
            rest = rest.dropFirst(count)
        }
        return true
    }

    package static func environment(_ name: String) -> String? {
        unsafe getenv(name).map { unsafe String(cString: $0) }
    }

    /// Names and values of all environment variables whose names begin with `prefix`, sorted.
    package static func environment(prefix: String) -> [(name: String, value: String)] {
        var found: [(name: String, value: String)] = []
        var entry = unsafe environ
        while let text = unsafe entry.pointee {
            unsafe entry += 1
            let pair = unsafe String(cString: text).split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard pair.count == 2, pair[0].hasPrefix(prefix) else { continue }
            found.append((String(pair[0]), String(pair[1])))
        }
        return found.sorted { $0.name < $1.name }
    }

    /// The first bytes of a small file, such as those of the kernel.
    static func contents(ofFile path: String) -> String? {
        guard let file = unsafe fopen(path, "r") else { return nil }
        defer { unsafe fclose(file) }
        var bytes = [UInt8](repeating: 0, count: 4_096)
        let count = unsafe fread(&bytes, 1, bytes.count, file)
        return String(decoding: bytes.prefix(count), as: UTF8.self)
    }
}

extension HostProcess {
    /// The process id.
    package static var identifier: Int32 { getpid() }

    /// The path of this process's executable, or nil if it is unknown.
    package static var programPath: String? {
        var path = [CChar](repeating: 0, count: Int(PATH_MAX))
        var length = path.count
        guard unsafe uv_exepath(&path, &length) == 0 else { return nil }
        return String(decoding: path.prefix(length).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Asks for a SIGTERM when the parent process, `identifier`, exits for any reason. Returns false if the parent has
    /// already exited, in which case no signal will come.
    package static func endWithParent(_ identifier: Int32) -> Bool {
        tribe_end_with_parent() == 0 && getppid() == identifier
    }

    /// System, version and machine: `Linux 6.1.0 x86_64`.
    package static var systemName: String {
        var name = uv_utsname_t()
        guard unsafe uv_os_uname(&name) == 0 else { return "unknown" }
        func text<Field>(_ field: Field) -> String {
            unsafe withUnsafeBytes(of: field) { bytes in
                unsafe String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
        }
        return "\(text(name.sysname)) \(text(name.release)) \(text(name.machine))"
    }

    /// The hard limit on open file descriptors.
    package static var descriptorMax: Int {
        var limit = rlimit()
        guard unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 1_024 }
        return Int(clamping: limit.rlim_max)
    }

    /// Whether the kernel counts reserved addresses as memory (`vm.overcommit_memory` = 2).
    package static var refusesOvercommit: Bool {
        contents(ofFile: "/proc/sys/vm/overcommit_memory")?.first == "2"
    }

    /// Whether the kernel reports the clock as synchronised. Nil if unknown.
    package static var isClockSynchronised: Bool? {
        switch tribe_clock_state() {
        case 0: false
        case 1: true
        default: nil
        }
    }
}
