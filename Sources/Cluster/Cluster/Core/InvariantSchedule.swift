import Reactor

/// When a real node calls a core's `checkInvariants()`. That walks the whole state, so it happens only if the variable
/// `TRIBE_CHECK_INVARIANTS` is 1, as in the integration and chaos tests, and then after every 1,000th step.
package struct InvariantSchedule: Sendable {
    package static let variable = "TRIBE_CHECK_INVARIANTS"
    static let interval = 1_000
    private static let isOnInProcess = HostProcess.environment(variable) == "1"

    private var stepsLeft: Int

    package init(isOn: Bool) { stepsLeft = isOn ? Self.interval : .max }

    package init() { self.init(isOn: Self.isOnInProcess) }

    /// Counts a step, and returns whether the check is due.
    @inline(__always)
    package mutating func countStep() -> Bool {
        stepsLeft &-= 1
        guard stepsLeft == 0 else { return false }
        stepsLeft = Self.interval
        return true
    }

    /// Ends the process with a crash report if `check` finds a broken invariant.
    @inline(never)
    package static func enforce(_ check: () throws -> Void) {
        do { try check() } catch { fatalError("\(error)") }
    }
}
