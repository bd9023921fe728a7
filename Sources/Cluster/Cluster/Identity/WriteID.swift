/// Identifies a request. The node that receives it from the client picks the id, and retries reuse it.
package struct WriteID: Hashable, Comparable, Sendable {
    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    package static func < (left: WriteID, right: WriteID) -> Bool { (left.high, left.low) < (right.high, right.low) }
}
