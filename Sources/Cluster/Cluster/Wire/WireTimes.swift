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
    package mutating func time() throws(WireFault) -> WallTime { WallTime(milliseconds: try number()) }

    /// Only the process that read the clock can use this time. Others send it back.
    package mutating func monotonicTime() throws(WireFault) -> MonotonicTime {
        MonotonicTime(milliseconds: try number())
    }

    package mutating func interval() throws(WireFault) -> Interval { .milliseconds(try number()) }

    package mutating func optionalTime() throws(WireFault) -> WallTime? { try flag() ? try time() : nil }

    package mutating func optionalInterval() throws(WireFault) -> Interval? { try flag() ? try interval() : nil }
}
