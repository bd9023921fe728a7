import Glibc
import Reactor

/// Polls until a condition holds or the timeout expires.
package struct Polling {
    /// Monotonic milliseconds.
    private let end: Int
    /// Milliseconds between two polls.
    private let pause: Int

    package init(for milliseconds: Int, every pause: Int = 10) {
        end = HostProcess.monotonicMilliseconds + milliseconds
        self.pause = pause
    }

    /// Whether it came about before the time was over. `isMet` is given the milliseconds that it may take, one at
    /// least: it is asked once in any case.
    package func until(_ isMet: (_ left: Int) throws -> Bool) rethrows -> Bool {
        while true {
            let left = end - HostProcess.monotonicMilliseconds
            if try isMet(max(left, 1)) { return true }
            guard left > 0 else { return false }
            // There is no loop in this program whose timer could wake it, and nothing else for it to do.
            usleep(UInt32(pause * 1_000))
        }
    }
}
