/// Calls and how they ended.
package struct CallCounts: Hashable, Sendable {
    package var calls: UInt32 = 0
    package var failures: UInt32 = 0
    package var slow: UInt32 = 0
    /// Calls that ended well. A call that is reported while it still runs is in `calls` and `slow` at that moment, and
    /// in `successes` or `failures` when it ends.
    package var successes: UInt32 = 0

    /// `successes`: nil means all calls that have not failed.
    package init(calls: UInt32 = 0, failures: UInt32 = 0, slow: UInt32 = 0, successes: UInt32? = nil) {
        self.calls = calls
        self.failures = failures
        self.slow = slow
        self.successes = successes ?? calls - min(failures, calls)
    }

    package static func += (left: inout CallCounts, right: CallCounts) {
        left.calls &+= right.calls
        left.failures &+= right.failures
        left.slow &+= right.slow
        left.successes &+= right.successes
    }
}

/// Identifies a client that reports calls, by a hash of its name.
package struct CallerID: Hashable, Comparable, Sendable {
    package let rawValue: UInt64

    /// All callers that are not counted one by one.
    package static let others = CallerID(rawValue: 0)

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    package static func < (left: CallerID, right: CallerID) -> Bool { left.rawValue < right.rawValue }
}

/// The calls of the last seconds, by second and caller.
package struct CallWindow: Hashable, Sendable {
    package struct Second: Hashable, Sendable {
        /// The second, on the monotonic clock of the node that counted the calls.
        package let number: UInt64
        package var callers: [CallerID: CallCounts]
        /// The number of the latest change, as the counting node numbers them.
        package var change: UInt64 = 0

        var total: CallCounts { callers.values.reduce(into: CallCounts(), +=) }
    }

    /// Ascending; seconds without calls are missing.
    package private(set) var seconds: [Second] = []

    /// Callers counted one by one in a second. The rest are one.
    package static let callersMax = 256

    package init() {}

    package mutating func add(_ counts: CallCounts, of caller: CallerID, in second: UInt64, change: UInt64) {
        if seconds.last.map({ $0.number < second }) ?? true { seconds.append(Second(number: second, callers: [:])) }
        let last = seconds.count - 1
        let isCounted = seconds[last].callers[caller] != nil || seconds[last].callers.count < Self.callersMax
        seconds[last].callers[isCounted ? caller : .others, default: CallCounts()] += counts
        seconds[last].change = change
    }

    /// Takes what another node has counted in a second, in place of what it said before.
    package mutating func replace(_ second: Second) {
        let index = seconds.firstIndex { $0.number >= second.number } ?? seconds.count
        if index < seconds.count, seconds[index].number == second.number {
            seconds[index] = second
        } else {
            seconds.insert(second, at: index)
        }
    }

    /// Drops the seconds before `number`.
    package mutating func drop(before number: UInt64) {
        guard let first = seconds.first, first.number < number else { return }
        seconds.removeAll { $0.number < number }
    }
}

extension [CallerID: CallCounts] {
    /// At most `count` callers with most calls, and the others as one.
    func busiest(_ count: Int) -> [(caller: CallerID, counts: CallCounts)] {
        let sorted = filter { $0.key != .others }.sorted { ($0.value.calls, $0.key) > ($1.value.calls, $1.key) }
        var others = self[.others] ?? CallCounts()
        for (_, counts) in sorted.dropFirst(count) { others += counts }
        let busiest = sorted.prefix(count).map { (caller: $0.key, counts: $0.value) }
        return others != CallCounts() ? busiest + [(.others, others)] : busiest
    }
}
