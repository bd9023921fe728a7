import Host
import Reactor
import Testing

@testable import Node
@testable import Web

@Suite struct RouteMetricsTests {
    @Test func mergedMetricsOfTwoLoopsEqualThoseOfOne() {
        var (left, right, both) = (RouteMetrics(), RouteMetrics(), RouteMetrics())
        for number in 0..<1_000 {
            let (status, time): (UInt16, UInt64) = ([200, 304, 404, 503][number % 4], UInt64(number * number * 1_000))
            if number.isMultiple(of: 3) {
                left.record(status: status, nanoseconds: time)
            } else {
                right.record(status: status, nanoseconds: time)
            }
            both.record(status: status, nanoseconds: time)
        }
        left.add(right)
        for hundreds in 0...5 { #expect(left.answers[hundreds] == both.answers[hundreds]) }
        #expect(left.microsecondsTotal == both.microsecondsTotal)
        #expect(left.countsWithinBounds == both.countsWithinBounds)
        #expect(left.count == 1_000)
    }

    @Test func aBucketIncludesItsBound() {
        var metrics = RouteMetrics()
        for nanoseconds: UInt64 in [0, 100_000, 100_001, 10_000_000_000, 10_000_000_001] {
            metrics.record(status: 200, nanoseconds: nanoseconds)
        }
        #expect(metrics.countsWithinBounds == [2] + Array(repeating: 3, count: 14) + [4])
        #expect(metrics.count == 5)
    }

    @Test func labelsCannotBreakOutOfTheirQuotes() {
        var page = PrometheusText()
        page.sample("m", [("l", "a\"b\\c\nd")], 1)
        #expect(page.text == "m{l=\"a\\\"b\\\\c\\nd\"} 1\n")
    }

    @Test func everyRouteOfTheTableIsInTheDocument() throws {
        let api = try API(routes: ServiceList.routes)
        let blob = api.document
        let document = String(decoding: [UInt8](span: blob.span), as: UTF8.self)
        for route in api.routes {
            #expect(document.contains("\"operationId\":\"\(route.route.operation.id)\""), "\(route.route.pattern)")
        }
    }
}
