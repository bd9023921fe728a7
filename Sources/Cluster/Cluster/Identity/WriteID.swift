/// The number of a request, drawn by the node that took it from its client. It stays the same when it is sent again.
package struct WriteID: Hashable, Comparable, Sendable {
    package let high: UInt64
    package let low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    package static func < (left: WriteID, right: WriteID) -> Bool { (left.high, left.low) < (right.high, right.low) }
}
