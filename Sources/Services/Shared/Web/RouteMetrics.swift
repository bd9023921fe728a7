package import Histogram

/// One loop's metrics for one route: responses by status class, and their latency.
///
/// Times go into a high dynamic range histogram (two digits, 1 µs to 100 s), which merges exactly with those of other
/// loops and nodes: percentiles do not.
package struct RouteMetrics: Sendable {
    /// Response counts by status class, from 1xx at index 1 to 5xx.
    package private(set) var answers = InlineArray<6, UInt64>(repeating: 0)
    package private(set) var microseconds = Histogram<UInt64>(
        highestTrackableValue: Self.highestMicroseconds, numberOfSignificantValueDigits: .two)
    package private(set) var microsecondsTotal: UInt64 = 0

    private static let highestMicroseconds: UInt64 = 100_000_000

    mutating func record(status: UInt16, nanoseconds: UInt64) {
        answers[Int(status / 100)] &+= 1
        let value = min(Self.highestMicroseconds, (nanoseconds + 999) / 1_000)
        microsecondsTotal &+= value
        _ = microseconds.record(value)
    }

    mutating func add(_ other: RouteMetrics) {
        for index in answers.indices { answers[index] &+= other.answers[index] }
        microseconds.add(other.microseconds)
        microsecondsTotal &+= other.microsecondsTotal
    }
}

/// Records the responses of one route on one loop. The histogram is allocated on first use.
package final class RouteRecorder {
    private(set) var metrics: RouteMetrics?

    package init() {}

    package func record(status: UInt16, nanoseconds: UInt64) {
        if metrics?.record(status: status, nanoseconds: nanoseconds) != nil { return }
        var first = RouteMetrics()
        first.record(status: status, nanoseconds: nanoseconds)
        metrics = first
    }
}

/// The metrics of each route, by its index in the table. The last element counts requests that matched no route.
package struct RequestMetrics: Sendable {
    package private(set) var routes: [RouteMetrics?]

    package init(_ recorders: [RouteRecorder]) {
        routes = recorders.map(\.metrics)
    }

    package mutating func add(_ other: RequestMetrics) {
        for (index, metrics) in other.routes.enumerated() {
            guard let metrics else { continue }
            if routes[index] == nil {
                routes[index] = metrics
            } else {
                routes[index]?.add(metrics)
            }
        }
    }
}
