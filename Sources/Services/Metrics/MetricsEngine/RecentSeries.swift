package import Cluster
package import Reactor

/// The recent activity of one series, as reported to one node or merged from several.
package struct RecentSeries: Equatable, Sendable {
    package let key: SeriesKey
    package var minute = Tally()
    package var hour = Tally()
    /// The durations of the last minute, plus up to ten more seconds. Nil if there are none.
    package var durations: DurationHistogram?
    /// The last reported value, and its time (milliseconds since 1970).
    package var value = 0.0
    package var time = WallTime.zero

    package init(_ key: SeriesKey) { self.key = key }

    /// Adds what another node was told. Of a gauge the newest value counts.
    mutating func add(_ other: RecentSeries) {
        minute += other.minute
        hour += other.hour
        if let more = other.durations {
            var sum = durations ?? DurationHistogram()
            sum += more
            durations = sum
        }
        if other.time >= time {
            value = other.value
            time = other.time
        }
    }
}

/// Every route, service and custom metric that applications have reported within the last hour, and all gauges.
package struct RecentActivity: Equatable, Sendable {
    /// Errors are slow ones.
    package private(set) var queries = RecentSeries(SeriesKey(.operation, ""))
    private var byKey: [SeriesKey: RecentSeries] = [:]

    package init() {}

    /// In the order of their keys.
    package var series: [RecentSeries] { byKey.values.sorted { $0.key < $1.key } }

    fileprivate init(queries: RecentSeries, series: [RecentSeries]) {
        self.queries = queries
        for one in series { add(one) }
    }

    /// Adds what another node was told.
    package static func += (left: inout RecentActivity, right: RecentActivity) {
        left.queries.add(right.queries)
        for one in right.byKey.values { left.add(one) }
    }

    private mutating func add(_ one: RecentSeries) {
        if byKey[one.key]?.add(one) == nil { byKey[one.key] = one }
    }
}

extension ApplicationMetrics {
    package func activity(at now: Moment) -> RecentActivity {
        RecentActivity(
            queries: queries.recent(at: now),
            series: series.map { $0.recent(at: now) }.filter { $0.hour.count > 0 || $0.key.kind == .gauge })
    }
}

// MARK: - Between nodes

extension RecentActivity {
    package func write(to writer: inout WireWriter) {
        queries.write(to: &writer)
        writer.append(list: series) { writer, one in one.write(to: &writer) }
    }

    package init(reading reader: inout WireReader) throws(WireError) {
        let queries = try RecentSeries(reading: &reader)
        let series = try reader.list(max: SeriesFigures.countMax) { reader throws(WireError) in
            try RecentSeries(reading: &reader)
        }
        self.init(queries: queries, series: series)
    }
}

extension RecentSeries {
    fileprivate func write(to writer: inout WireWriter) {
        writer.append(key)
        writer.append(minute)
        writer.append(hour)
        writer.append(value.bitPattern)
        writer.append(time)
        writer.append(durations != nil)
        if let durations { writer.append(durations) }
    }

    fileprivate init(reading reader: inout WireReader) throws(WireError) {
        self.init(try reader.seriesKey())
        minute = try reader.tally()
        hour = try reader.tally()
        value = Double(bitPattern: try reader.number())
        time = try reader.time()
        if try reader.flag() { durations = try reader.histogram() }
    }
}
