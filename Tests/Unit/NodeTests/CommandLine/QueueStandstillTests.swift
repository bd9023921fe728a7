import Foundation
import Testing

@testable import Client

struct QueueStandstillTests {
    private static let figures = """
        {"queues":[{"name":"idle"},{"name":"asked","waitingWorkers":2}],
        "breakers":[{"name":"email","state":"open"},{"name":"bank","state":"closed"}]}
        """
    private static let old = #""oldestAge":"9s","counts":{"ready":3}"#

    @Test(
        arguments: [
            (#""name":"idle","paused":true,"breaker":"email""#, "paused"),
            (#""name":"asked","breaker":"email",\#(old)"#, "breaker email is open"),
            (#""name":"idle","breaker":"bank",\#(old)"#, "no worker asks for jobs"),
            (#""name":"idle","oldestAge":"1s","counts":{"ready":3}"#, nil),
            (#""name":"idle","oldestAge":"9s","counts":{"ready":3,"leased":1}"#, nil),
            (#""name":"idle","push":{},\#(old)"#, nil),
            (#""name":"unreported",\#(old)"#, nil),
            (#""name":"asked",\#(old)"#, "its workers ask for other types"),
            (#""name":"asked","rate":{"count":2,"per":"1m"},\#(old)"#, "limited to 2 per 1m"),
            (#""name":"asked","concurrency":2,"counts":{"ready":1,"leased":2}"#, "at its concurrency limit of 2"),
            (#""name":"asked","concurrency":2,"counts":{"leased":2}"#, nil),
            (#""name":"idle","rate":{"count":2,"per":"1m"},"oldestAge":"9s","counts":{"ready":3,"leased":1}"#, nil),
            (
                #""name":"idle","rate":{"count":2,"per":"1m"},\#(old)"#,
                "no worker is waiting, or its rate of 2 per 1m is used up"
            ),
            (#""name":"asked","counts":{"held":2}"#, "jobs wait for their limits or sequences"),
            (
                #""name":"asked","ordered":true,"counts":{"ready":1,"retrying":1}"#,
                "ordered, and a job waits for its retry"
            ),
        ] as [(String, String?)])
    func aCauseIsNamedOnlyIfItIsKnown(members: String, cause: String?) throws {
        var queue = try #require(try JSONSerialization.jsonObject(with: Data("{\(members)}".utf8)) as? [String: Any])
        var counts = queue["counts"] as? [String: Any] ?? [:]
        for state in ["scheduled", "ready", "held", "leased", "retrying", "completed", "dead"] {
            counts[state] = counts[state] ?? 0
        }
        queue["counts"] = counts
        queue["paused"] = members.contains("paused")

        let report = try QueueReport(answer: Array(try JSONSerialization.data(withJSONObject: queue)))
        #expect(try QueueStandstill(answer: Array(Self.figures.utf8)).cause(of: report) == cause)
    }
}
