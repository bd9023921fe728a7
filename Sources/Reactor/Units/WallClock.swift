import CLibuv
import Glibc

/// Reads the wall clock directly, unlike the loop's `now`, which is cached for each turn.
package enum WallClock {
    package static var now: WallTime { WallTime(milliseconds: UInt64(clamping: HostProcess.wallMilliseconds)) }

    /// Microseconds since 1970.
    package static var microseconds: UInt64 {
        var wall = timespec()
        unsafe clock_gettime(CLOCK_REALTIME, &wall)
        return UInt64(wall.tv_sec) * 1_000_000 + UInt64(wall.tv_nsec) / 1_000
    }
}
