package import Reactor

/// The clock readings that a shell passes with an input. Cores have no other source of time.
package struct Moment: Hashable, Sendable {
    /// This process's monotonic clock, which never jumps.
    package var monotonic: MonotonicTime
    /// This machine's wall clock, which may step.
    package var wall: WallTime

    package init(monotonic: MonotonicTime, wall: WallTime) {
        self.monotonic = monotonic
        self.wall = wall
    }
}
