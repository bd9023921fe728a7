/// A link's counters since the node started, summed over all its connections.
package struct LinkStatistics: Hashable, Sendable {
    /// Includes frame headers, but not TLS overhead.
    package var bytesSent: UInt64 = 0
    package var bytesReceived: UInt64 = 0
    package var framesSent: UInt64 = 0
    package var framesReceived: UInt64 = 0
    /// Frames in `framesSent` that were dropped because the queue was full.
    package var framesDropped: UInt64 = 0
    package var dials: UInt64 = 0
    package var dialFailures: [DialFailure: UInt64] = [:]
    /// How often the link came up, and how often it was lost, by evidence.
    package var connects: UInt64 = 0
    package var losses: [LinkEvidence: UInt64] = [:]
    /// How often one connection replaced another.
    package var replacements: UInt64 = 0
    package var isUp = false

    package init() {}
}

extension LinkStatistics {
    mutating func countSent(_ frame: Frame) {
        framesSent += 1
        bytesSent += UInt64(frame.size)
    }
}
