import Reactor

/// Seeds of the slowest random tests. The simulator covers the same code, so a usual run takes a fifth of them;
/// `scripts/test --all-seeds` takes all.
enum Seeds {
    static func upTo(_ count: UInt64) -> Range<UInt64> {
        0..<(HostProcess.environment("ALL_SEEDS") == nil ? count / 5 : count)
    }
}
