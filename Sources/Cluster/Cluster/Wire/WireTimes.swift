public import Reactor

// A time or an interval is 8 bytes of milliseconds.

extension WireWriter {
    @inlinable
    package mutating func append(_ time: some MillisecondCount) { append(time.milliseconds) }
}

extension WireNumbers {
    @inlinable @inline(__always)
    package mutating func append(_ time: some MillisecondCount) { append(time.milliseconds) }
}

extension WireReader {
    package mutating func time() throws(WireError) -> WallTime { WallTime(milliseconds: try number()) }

    /// Only the process that read the clock can use this time. Others send it back.
    package mutating func monotonicTime() throws(WireError) -> MonotonicTime {
        MonotonicTime(milliseconds: try number())
    }

    package mutating func interval() throws(WireError) -> Interval { .milliseconds(try number()) }

    package mutating func optionalTime() throws(WireError) -> WallTime? { try flag() ? try time() : nil }

    package mutating func optionalInterval() throws(WireError) -> Interval? { try flag() ? try interval() : nil }
}
