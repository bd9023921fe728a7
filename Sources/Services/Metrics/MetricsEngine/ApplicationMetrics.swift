package import Cluster
import Reactor

/// Stores the metrics that applications have reported to this node.
///
/// A node has one store, and not one for each loop: a series takes 24 KiB, and a batch of events crosses to the store's
/// loop in a single call. Recording an event of a known series allocates nothing.
///
/// Totals have series of their own, so that they are exact however many routes there are.
package struct ApplicationMetrics: Sendable {
    /// Series that applications may have; past it their events are counted in one called `other`, one for each kind.
    package var seriesMax: Int
    private(set) var series: [MetricSeries] = []
    private var indexes: [SeriesKey: Int] = [:]
    private var requests = MetricSeries(SeriesKey(.request, ""))
    /// Its errors are queries that took long.
    private(set) var queries = MetricSeries(SeriesKey(.operation, ""))
    private var errors = MetricSeries(SeriesKey(.counter, ""))
    private var users = ActiveUsers()
    private var groups = ErrorGroups()
    /// Before this time, nothing can be old enough to make room.
    private var sweepAt = MonotonicTime.zero

    /// Microseconds of a query that counts as slow.
    package static let slowQuery: UInt64 = 1_000_000
    /// The time after which a series without events makes room for a new one.
    private static let idleMax = Interval.hours(1)
    private static let sweepInterval = Interval.minutes(1)

    package init(seriesMax: Int) { self.seriesMax = seriesMax }

    package mutating func record(_ event: ApplicationEvent, at now: Moment) {
        switch event {
        case .request(let route, let isError, let duration, let isNeutral, let method):
            requests.record(Double(duration), isError: isError, at: now)
            let index = record(Double(duration), isError: isError, in: SeriesKey(.request, route), at: now)
            if !isNeutral { noteOutcome(isFailure: isError, of: index, method, at: now) }
        case .query(let duration):
            queries.record(Double(duration), isError: duration >= Self.slowQuery, at: now)
        case .error(let kind, let message, let route):
            errors.record(1, at: now)
            groups.add(
                ErrorGroup(kind: kind, route: route, count: 1, first: now.wall, last: now.wall, example: message))
            if let index = indexes[SeriesKey(.operation, route)] { noteOutcome(isFailure: true, of: index, at: now) }
        case .user(let hash):
            users.insert(hash: hash, minute: now.monotonic.milliseconds / 60_000)
        case .operation(let name, let isError, let duration):
            let index = record(Double(duration), isError: isError, in: SeriesKey(.operation, name), at: now)
            // Clients also report a declined card as a failure, so only an error fails an operation.
            if !isError { noteOutcome(isFailure: false, of: index, at: now) }
        case .counter(let key, let value), .gauge(let key, let value):
            record(value, isError: false, in: key, at: now)
        case .timing(let key, let duration):
            record(Double(duration), isError: false, in: key, at: now)
        }
    }

    /// Returns the index of the series.
    @discardableResult
    private mutating func record(_ value: Double, isError: Bool, in key: SeriesKey, at now: Moment) -> Int {
        let index = index(of: key, at: now)
        series[index].record(value, isError: isError, at: now)
        return index
    }

    private mutating func noteOutcome(
        isFailure: Bool, of index: Int, _ method: FailureRuns.Method? = nil, at now: Moment
    ) {
        guard series[index].key.hasRuns else { return }
        if isFailure {
            series[index].runs.fail(method, at: now.wall)
        } else {
            series[index].runs.succeed(method, at: now.wall)
        }
    }

    /// Takes from the cluster's merged series what the restart or death of another node must not undo: newer gauges and
    /// successes, and runs that are failing.
    package mutating func adoptMerged(_ merged: [SeriesFigures], at now: Moment) {
        for other in merged {
            let isFailing = other.runs.isFailing(at: now.wall)
            guard let index = isFailing ? indexIfRoom(of: other.key, at: now) : indexes[other.key] else { continue }
            if other.key.kind == .gauge { series[index].adoptIfNewer(other.value, reportedAt: other.time) }
            series[index].runs.adopt(other.runs, at: now.wall)
        }
    }

    private mutating func index(of key: SeriesKey, at now: Moment) -> Int {
        indexIfRoom(of: key, at: now) ?? indexes[.other(key.kind)] ?? addSeries(.other(key.kind))
    }

    /// Makes the series if it is new. Nil if the table is full.
    private mutating func indexIfRoom(of key: SeriesKey, at now: Moment) -> Int? {
        if let known = indexes[key] { return known }
        if series.count >= seriesMax { sweep(at: now) }
        return series.count < seriesMax ? addSeries(key) : nil
    }

    private mutating func addSeries(_ key: SeriesKey) -> Int {
        series.append(MetricSeries(key))
        indexes[key] = series.count - 1
        return series.count - 1
    }

    /// Removes series that nothing was reported of for an hour, unless they may be failing.
    private mutating func sweep(at now: Moment) {
        guard now.monotonic >= sweepAt else { return }
        sweepAt = now.monotonic + Self.sweepInterval
        series.removeAll { series in
            series.usedAt + Self.idleMax < now.monotonic && !series.runs.contains { $0.isWorthKeeping(at: now.wall) }
        }
        indexes.removeAll(keepingCapacity: true)
        for (index, series) in series.enumerated() { indexes[series.key] = index }
    }

    // MARK: Reading

    /// The last minute, and the users of the last five.
    package func figures(at now: Moment) -> ApplicationFigures {
        var figures = ApplicationFigures()
        figures.requests = requests.lastMinute(at: now)
        requests.addDurations(to: &figures.durations, at: now)
        figures.queries = queries.lastMinute(at: now)
        figures.errors = errors.lastMinute(at: now).count
        figures.totals = ApplicationFigures.Totals(
            requests: requests.total, queries: queries.total, errors: errors.total.count)
        for series in series where series.key.kind == .operation {
            let tally = series.lastMinute(at: now)
            if tally.count > 0 { figures.add(series.key.name, tally) }
        }
        figures.users = users.users(upTo: now.monotonic.milliseconds / 60_000)
        return figures
    }

    /// As reported to this node, in the order of their keys.
    package var allSeries: [SeriesFigures] { figures(with: \.latest) }

    /// The same for the cluster's figures, with the newer gauges that were seen at other nodes.
    package var sharedSeries: [SeriesFigures] { figures(with: \.newest) }

    private func figures(with last: (MetricSeries) -> (value: Double, time: WallTime)) -> [SeriesFigures] {
        series.map {
            SeriesFigures(key: $0.key, total: $0.total, value: last($0).value, time: last($0).time, runs: $0.runs)
        }
        .sorted { $0.key < $1.key }
    }

    /// Whether another node may know of a newer gauge, or of a success that ends this node's failures.
    package func dependsOnOthers(at now: Moment) -> Bool {
        series.contains { $0.key.kind == .gauge || $0.runs.contains { $0.canCount(at: now.wall) } }
    }

    /// The route with the most failed requests in the last minute.
    package func worstRoute(at now: Moment) -> String? {
        series.lazy.filter { $0.key.kind == .request && $0.total.errors > 0 }
            .map { (errors: $0.lastMinute(at: now).errors, name: $0.key.name) }
            .filter { $0.errors > 0 }.max { $0 < $1 }?.name
    }

    /// Those that `selection` shows together.
    func series(of selection: HistorySelection) -> [MetricSeries] {
        switch selection {
        case .requests: [requests]
        case .queries: [queries]
        case .errors: [errors]
        case .series(let kind, let name): series.filter { $0.key.kind == kind && $0.key.name == name }
        }
    }

    /// The newest first.
    package var errorGroups: [ErrorGroup] { groups.all }
}
