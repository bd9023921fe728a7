package import Reactor

/// Application activity in the last minute, as reported to one node or merged from several.
package struct ApplicationFigures: Equatable, Sendable {
    /// Since the nodes started.
    package struct Totals: Hashable, Sendable {
        package var requests = Tally()
        /// Errors are slow ones.
        package var queries = Tally()
        package var errors: UInt64 = 0
    }

    package struct Operation: Hashable, Sendable {
        package let name: String
        package var tally: Tally
    }

    package var requests = Tally()
    package var durations = DurationHistogram()
    /// Errors are slow ones.
    package var queries = Tally()
    /// Errors that were reported as such.
    package var errors: UInt64 = 0
    package var totals = Totals()
    /// The users active in the last five minutes.
    package var users = HyperLogLog()
    /// Calls to other services, in the order of their names.
    package private(set) var operations: [Operation] = []

    /// Services that are told apart.
    package static let operationsMax = 200

    package init() {}

    mutating func add(_ name: String, _ tally: Tally) {
        if let index = operations.firstIndex(where: { $0.name == name }) {
            operations[index].tally += tally
        } else if operations.count < Self.operationsMax || name == Self.otherOperations {
            let insertionIndex = operations.firstIndex { $0.name > name } ?? operations.endIndex
            operations.insert(Operation(name: name, tally: tally), at: insertionIndex)
        } else {
            add(Self.otherOperations, tally)
        }
    }

    private static let otherOperations = SeriesKey.other(.operation).name

    /// Adds what another node was told.
    package static func += (left: inout ApplicationFigures, right: ApplicationFigures) {
        left.requests += right.requests
        left.durations += right.durations
        left.queries += right.queries
        left.errors &+= right.errors
        left.totals.requests += right.totals.requests
        left.totals.queries += right.totals.queries
        left.totals.errors &+= right.totals.errors
        left.users.formUnion(right.users)
        for operation in right.operations { left.add(operation.name, operation.tally) }
    }

    /// Failed requests or reported errors, whichever are more: one failure is often reported as both.
    package var errorsPerMinute: UInt64 { max(errors, requests.errors) }

    /// The fraction of all requests that failed, from 0 to 1.
    package var errorRate: Double { requests.count == 0 ? 0 : Double(requests.errors) / Double(requests.count) }
}

/// One series since it began.
package struct SeriesFigures: Hashable, Sendable {
    package let key: SeriesKey
    package var total: Tally
    /// The last reported value, and its time (milliseconds since 1970).
    package var value: Double
    package var time: WallTime
    package var runs = FailureRuns()

    /// The same series of several nodes, added up; of a gauge the newest value counts.
    package static func merged(_ all: [[SeriesFigures]]) -> [SeriesFigures] {
        var merged: [SeriesFigures] = []
        var runs: [FailureRuns] = []
        for figures in all.flatMap(\.self).sorted(by: { ($0.key, $0.time) < ($1.key, $1.time) }) {
            guard let last = merged.last, last.key == figures.key else {
                merged.append(figures)
                runs = [figures.runs]
                continue
            }
            merged[merged.count - 1].total += figures.total
            merged[merged.count - 1].value = figures.value
            merged[merged.count - 1].time = figures.time
            runs.append(figures.runs)
            merged[merged.count - 1].runs = FailureRuns(merging: runs)
        }
        return merged
    }
}
