import Foundation

/// The slowest random tests usually do a fifth of their rounds; `scripts/test --all-seeds` does all.
package enum Seeds {
    package static func upTo(_ count: UInt64) -> Range<UInt64> {
        0..<(ProcessInfo.processInfo.environment["ALL_SEEDS"] == nil ? count / 5 : count)
    }
}
