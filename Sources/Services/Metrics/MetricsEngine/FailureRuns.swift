package import Cluster
package import Reactor

/// The `FailureRun`s of a route, one for each method, so that a GET that works cannot hide a POST that always fails. A
/// pure core.
package struct FailureRuns: Hashable, Sendable {
    /// Any other method counts as none. Each raw value is also the method's name between nodes.
    package enum Method: String, CaseIterable, Sendable {
        case get = "GET"
        case head = "HEAD"
        case post = "POST"
        case put = "PUT"
        case patch = "PATCH"
        case delete = "DELETE"
        case options = "OPTIONS"
    }

    /// The run of an operation, or of the requests that name no method. A success of any method ends it.
    package var plain = FailureRun()
    private var byMethod: [Method: FailureRun] = [:]

    package init() {}

    /// The runs of a cluster, from those of its nodes.
    package init(merging all: [FailureRuns]) {
        plain = FailureRun(merging: all.map(\.plain))
        for method in Set(all.flatMap(\.byMethod.keys)) {
            byMethod[method] = FailureRun(merging: all.compactMap { $0.byMethod[method] })
        }
    }

    mutating func succeed(_ method: Method?, at time: WallTime) {
        plain.succeed(at: time)
        if let method { byMethod[method, default: FailureRun()].succeed(at: time) }
    }

    mutating func fail(_ method: Method?, at time: WallTime) {
        if let method { byMethod[method, default: FailureRun()].fail(at: time) } else { plain.fail(at: time) }
    }

    /// Takes the successes of `other`, and those of its runs that are failing.
    mutating func adopt(_ other: FailureRuns, at now: WallTime) {
        plain.adopt(other.plain, at: now)
        for (method, run) in other.byMethod { byMethod[method, default: FailureRun()].adopt(run, at: now) }
    }

    package func isFailing(at now: WallTime) -> Bool { contains { $0.isFailing(at: now) } }

    func contains(where matches: (FailureRun) -> Bool) -> Bool {
        matches(plain) || byMethod.values.contains(where: matches)
    }

    /// The longest run, and among those the one with the latest failure. It is `plain` if no method has a failure.
    package var latest: (method: Method?, run: FailureRun) {
        var latest: (method: Method?, run: FailureRun) = (nil, plain)
        for method in Method.allCases {
            if let run = byMethod[method], latest.run.gravity < run.gravity { latest = (method, run) }
        }
        return latest
    }
}

extension FailureRuns {
    package func writeMethods(to writer: inout WireWriter) {
        writer.append(list: Method.allCases.filter { byMethod[$0] != nil }) { writer, method in
            writer.append(text: method.rawValue)
            byMethod[method]?.write(to: &writer)
        }
    }

    package mutating func readMethods(from reader: inout WireReader) throws(WireError) {
        let runs = try reader.list(max: Method.allCases.count) { reader throws(WireError) in
            (Method(rawValue: try reader.text()), try FailureRun(reading: &reader))
        }
        for case (let method?, let run) in runs { byMethod[method] = run }
    }
}
