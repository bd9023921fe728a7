/// Reads the monotonic clock directly, unlike the loop's `monotonicNow`, which is cached for each turn.
package enum MonotonicClock {
    package static var now: MonotonicTime { MonotonicTime(milliseconds: EventLoop.nanoseconds / 1_000_000) }
}
