import Foundation
package import Testing

extension Trait where Self == ConditionTrait {
    /// Leaves a test out of debug builds, where it takes more than 2 s, unless `SLOW_TESTS` is set. `scripts/test
    /// --full` and `--unit` run it, and fail if they find this comment on a skipped test.
    package static var optimisedOnly: Self {
        #if DEBUG
            .enabled(if: ProcessInfo.processInfo.environment["SLOW_TESTS"] != nil, "slow without optimisation")
        #else
            .enabled(if: true)
        #endif
    }
}
