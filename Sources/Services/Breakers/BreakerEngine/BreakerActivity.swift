package import Reactor

/// A breaker's activity on one loop since that loop last reported to the first loop.
package struct BreakerActivity: Hashable, Sendable {
    /// The epoch of the verdict that the loop held. News from another epoch no longer counts.
    package let epoch: UInt64
    package private(set) var calls: [CallerID: CallCounts] = [:]
    /// Probes that callers took.
    package var taken: [UInt32] = []
    package private(set) var settled: [SettledProbe] = []
    /// Ends of probes whose callers did not say which they had.
    package private(set) var unnamed: [CallOutcome] = []
    /// A caller was refused while the breaker was half open.
    package var lacksProbes = false
    /// See `Breaker.note`.
    package private(set) var retryAt = MonotonicTime.zero
    package private(set) var errorClass = ""

    package init(epoch: UInt64) { self.epoch = epoch }

    /// Longest name of an error that is kept, in bytes.
    package static let errorClassMax = 64
    /// Settled probes that are kept; a node never has as many.
    private static let settledMax = 1_000

    package mutating func count(_ counts: CallCounts, of caller: CallerID) {
        let isCounted = calls[caller] != nil || calls.count < CallWindow.callersMax
        calls[isCounted ? caller : .others, default: CallCounts()] += counts
    }

    package mutating func settle(_ probe: UInt32?, _ outcome: CallOutcome) {
        guard settled.count + unnamed.count < Self.settledMax else { return }
        if let probe { settled.append(SettledProbe(number: probe, outcome: outcome)) } else { unnamed.append(outcome) }
    }

    package mutating func note(retryAt: MonotonicTime, errorClass: String?) {
        self.retryAt = max(self.retryAt, retryAt)
        if let errorClass { self.errorClass = errorClass.prefix(utf8: Self.errorClassMax) }
    }
}

package struct SettledProbe: Hashable, Sendable {
    package let number: UInt32
    package let outcome: CallOutcome

    package init(number: UInt32, outcome: CallOutcome) {
        self.number = number
        self.outcome = outcome
    }
}

extension String {
    /// Its beginning: whole characters of at most `max` bytes together.
    func prefix(utf8 max: Int) -> String {
        guard utf8.count > max else { return self }
        var text = ""
        var length = 0
        for character in self {
            length += character.utf8.count
            guard length <= max else { break }
            text.append(character)
        }
        return text
    }
}
