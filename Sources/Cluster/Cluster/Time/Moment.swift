/// The clock readings that a shell passes with an input. Cores have no other source of time.
package struct Moment: Hashable, Sendable {
    /// Milliseconds on this process's monotonic clock, which never jumps.
    package var monotonic: UInt64
    /// Milliseconds since 1970 by this machine's clock, which may step.
    package var wall: UInt64

    package init(monotonic: UInt64, wall: UInt64) {
        self.monotonic = monotonic
        self.wall = wall
    }
}
