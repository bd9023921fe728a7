/// A saved result or a wait of a job (Job rule 54). Results and waits have separate names.
package struct JobStep: Hashable, Sendable {
    /// Only `waiting` ever changes.
    package enum State: UInt8, CaseIterable, Sendable {
        case done = 0
        case waiting = 1
        case notified = 2
        case elapsed = 3
    }

    package let name: String
    package var state: State
    /// When it entered its state, in milliseconds since 1970.
    package var at: UInt64
    /// The deadline of a wait. Nil if the notification came first.
    package var until: UInt64?
    /// JSON.
    package var result: [UInt8]?

    package init(name: String, state: State, at: UInt64, until: UInt64? = nil, result: [UInt8]? = nil) {
        (self.name, self.state, self.at, self.until, self.result) = (name, state, at, until, result)
    }

    /// Its share of `JobRow.size` and of `JobLimits.stepBytesMax`.
    var size: Int { name.utf8.count + (result?.count ?? 0) }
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
    }

    package let id: JobID
    package let name: String
    package var action: Action

    package init(id: JobID, name: String, _ action: Action) { (self.id, self.name, self.action) = (id, name, action) }

    var byteCount: Int {
        switch action {
        case .save(_, let result), .notify(let result): name.utf8.count + (result?.count ?? 0)
        case .wait: name.utf8.count
        }
    }
}
