package import Reactor

/// How long one job has waited for its start, or one run has taken. The partition's leader reports it.
package struct TimeSample: Hashable, Sendable {
    package enum Kind: Int, CaseIterable, Sendable {
        case wait, run
    }

    package let kind: Kind
    package let time: Interval
    package let queue: String
    package let type: String

    package init(_ kind: Kind, _ time: Interval, queue: String, type: String) {
        self.kind = kind
        self.time = time
        self.queue = queue
        self.type = type
    }
}
