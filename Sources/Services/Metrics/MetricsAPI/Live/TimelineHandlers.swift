import Host
import Reactor
import Web

/// `GET /v1/metrics/timeline`: the data of all plots in one answer.
enum TimelineHandlers {
    static let range = QueryParameter<TimelineRange>("range", .word, "How far back; one hour by default.")

    static let handle: APIRoute.Handler = { service, exchange, _ in
        let range = exchange[range] ?? .hour
        service.loop.run { [node = service.node] in
            let json = await Metrics.of(node).plot(of: range)
            guard exchange.isAnswerable else { return }
            exchange.answer(json: json.span)
        }
    }
}

enum TimelineRange: String, CaseIterable, Sendable {
    case hour = "1h"
    case day = "1d"
    case week = "7d"
    case fortnight = "14d"
}

/// Several lines with values at the same, regular intervals.
struct TimelinePlot: Sendable {
    /// Start of the first interval.
    let from: WallTime
    /// Length of an interval.
    let step: Interval
    let lines: [(name: String, values: [Double?])]

    var json: [UInt8] {
        var json = JSONWriter(capacity: 32_768)
        write(to: &json)
        return json.bytes
    }

    private func write(to json: inout JSONWriter) {
        json.object { json in
            json.member("from", time: from)
            json.member("step", duration: step)
            json.object("lines") { json in
                for line in lines {
                    json.array(line.name) { json in
                        for value in line.values {
                            guard let value else {
                                json.null()
                                continue
                            }
                            // No plot can show more digits.
                            json.double((value * 1e4).rounded() / 1e4)
                        }
                    }
                }
            }
        }
    }
}
