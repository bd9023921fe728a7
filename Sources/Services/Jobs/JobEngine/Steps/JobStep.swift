package import Reactor

/// A saved result or a wait of a job (job rule: steps). Results and waits have separate namespaces.
package struct JobStep: Hashable, Sendable {
    /// Only `waiting` ever changes, and a notification that turns out to be too late for its wait.
    package enum State: UInt8, CaseIterable, Sendable {
        case done = 0
        case waiting = 1
        case notified = 2
        case elapsed = 3
    }

    package let name: String
    package var state: State
    /// When it entered its state.
    package var at: WallTime
    /// The deadline of a wait. Nil for a notification whose wait has not come yet.
    package var until: WallTime?
    /// JSON. In answers, a wait that an event has ended shows the result of that event's row. A late
    /// notification keeps its result when it elapses, since another wait may have listed it as an event.
    package var result: [UInt8]?
    /// The notifications that end this wait. If empty, only a notification with the wait's own name does.
    package var events: [String]
    /// The event that ended the wait.
    package var event: String?

    package init(
        name: String, state: State, at: WallTime, until: WallTime? = nil, result: [UInt8]? = nil, events: [String] = [],
        event: String? = nil
    ) {
        self.name = name
        self.state = state
        self.at = at
        self.until = until
        self.result = result
        self.events = events
        self.event = event
    }

    /// The `events` of a **join**, a wait for the job's children. No notification has a tab in its name.
    package static let joinEvents = ["\tchildren"]

    package var isJoin: Bool { events == Self.joinEvents }

    /// Its share of `JobRow.size` and of `JobLimits.stepBytesMax`.
    var size: Int { name.utf8.count + (result?.count ?? 0) + (eventsText?.utf8.count ?? 0) }

    /// `events` as stored in the table. Names contain no line breaks.
    var eventsText: String? { events.isEmpty ? nil : events.joined(separator: "\n") }

    /// Compares bytes, as SQLite does. Swift would treat the two encodings of é as equal.
    func isNamed(_ other: String) -> Bool { name.utf8.elementsEqual(other.utf8) }

    /// Whether `other` is a notification that this wait lists.
    func isEnded(by other: JobStep) -> Bool {
        other.state == .notified && other.events.isEmpty && events.contains(where: other.isNamed)
    }

    /// Ends a wait with one of its events. If `event` is nil, the wait has elapsed.
    mutating func end(by event: String?, at time: WallTime) {
        state = event == nil ? .elapsed : .notified
        at = time
        self.event = event
    }

    func withResultOfEvent(among steps: [JobStep]) -> JobStep {
        guard let event else { return self }
        var step = self
        step.result = steps.first { $0.state != .done && $0.isNamed(event) }?.result
        return step
    }
}

/// The first outcome of a step stands, so a repeated request needs no id.
package struct StepRequest: Hashable, Sendable {
    package enum Action: Hashable, Sendable {
        /// Also renews the lease.
        case save(JobToken, result: [UInt8]?)
        /// Ends the lease, unless the wait is over already.
        case wait(JobToken, until: NewJob.Start)
        /// Ends the wait, or is kept until the job reaches it.
        case notify(result: [UInt8]?)
        /// Like `save`, and enqueues the jobs as children. `queue`: the queue that they name, if any.
        case spawn(JobToken, jobs: [NewJob], queue: String?)

        /// Nil unless a worker sends it.
        var token: JobToken? {
            switch self {
            case .save(let token, _), .wait(let token, _), .spawn(let token, _, _): token
            case .notify: nil
            }
        }
    }

    package let id: JobID
    package let name: String
    package var action: Action
    /// For a wait: see `JobStep.events`. They need version 6 of the tables.
    package var events: [String]
    @Boxed package var log: LineBatch?

    package init(id: JobID, name: String, _ action: Action, events: [String] = []) {
        self.id = id
        self.name = name
        self.action = action
        self.events = events
    }

    var isJoin: Bool { events == JobStep.joinEvents }
    package var concernsChildren: Bool { if case .spawn = action { true } else { isJoin } }

    var byteCount: Int {
        switch action {
        case .spawn(_, let jobs, _): jobs.reduce(name.utf8.count) { $0 + $1.byteCount }
        case .save(_, let result), .notify(let result): name.utf8.count + (result?.count ?? 0)
        case .wait: events.reduce(name.utf8.count) { $0 + $1.utf8.count }
        }
    }
}
