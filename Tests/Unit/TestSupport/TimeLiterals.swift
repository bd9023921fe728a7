public import Reactor

// Tests write times and intervals as plain milliseconds. The program has to name the unit.

extension Time: ExpressibleByIntegerLiteral {
    @inlinable package init(integerLiteral milliseconds: UInt64) { self.init(milliseconds: milliseconds) }
}

extension Interval: ExpressibleByIntegerLiteral {
    @inlinable package init(integerLiteral milliseconds: UInt64) { self.init(milliseconds: milliseconds) }
}

extension Time: Strideable {
    @inlinable package func distance(to other: Self) -> Int { Int(other.milliseconds) - Int(milliseconds) }

    @inlinable package func advanced(by distance: Int) -> Self {
        Self(milliseconds: UInt64(Int(milliseconds) + distance))
    }
}
