package import Testing

extension Trait where Self == ConditionTrait {
    /// Leaves a test out of debug builds, where it takes more than 2 s. `scripts/test --full` and `--unit` run it, and
    /// fail if they find this comment on a skipped test.
    package static var optimisedOnly: Self {
        #if DEBUG
            .disabled("slow without optimisation")
        #else
            .enabled(if: true)
        #endif
    }
}
