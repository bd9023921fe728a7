import Reactor

/// Runs an action after a given number of calls to `arrive`. Used on one loop.
package final class Countdown: @unchecked Sendable {
    // Only the loop that waits touches it.

    private var oneLoop = OneLoop()
    private var missing: Int
    private let action: () -> Void

    package init(from count: Int, action: @escaping () -> Void) {
        missing = count
        self.action = action
        if count == 0 { action() }
    }

    package func arrive() {
        oneLoop.assertSame()
        missing -= 1
        if missing == 0 { action() }
    }
}
