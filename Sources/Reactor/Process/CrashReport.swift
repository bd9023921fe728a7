import CCrash

/// Writes the signal, the version and the stack to standard error when the process crashes.
package enum CrashReport {
    /// Call it once, while there is one thread.
    package static func install(version: String) { unsafe tribe_report_crashes(version) }

    /// Call it first on a new thread, so that a stack overflow there is reported too.
    static func coverThread() { tribe_reserve_crash_stack() }
}
