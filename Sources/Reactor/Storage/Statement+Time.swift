extension Statement {
    @discardableResult
    package func bind(_ time: WallTime?) -> Statement { bind(time?.milliseconds) }

    @discardableResult
    package func bind(_ interval: Interval) -> Statement { bind(interval.milliseconds) }
}

extension DatabaseRow {
    package func time(_ column: Int32) -> WallTime { WallTime(milliseconds: uint(column)) }

    package func interval(_ column: Int32) -> Interval { .milliseconds(uint(column)) }
}
