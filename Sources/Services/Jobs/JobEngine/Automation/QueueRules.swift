package import Reactor

/// The settings of a queue that decide when its jobs are handed out, and to whom.
package struct QueueRules: Hashable, Sendable {
    package var limit = JobLimit()
    /// A job that is waiting for its next attempt keeps its slot and its place.
    package var isOrdered = false
    package var target: PushTarget?
    /// The queue's jobs are each pushed to their own target (`JobPlan.message`).
    package var takesMessages = false
    /// No jobs are handed out while this breaker is open.
    package var breaker: String?

    private static let pushConcurrency = 10

    package init() {}

    package var isPushed: Bool { target != nil || takesMessages }

    /// `limit` with the defaults of ordered and pushed queues.
    package var effectiveLimit: JobLimit {
        JobLimit(
            concurrency: limit.concurrency ?? (isOrdered ? 1 : isPushed ? Self.pushConcurrency : nil), rate: limit.rate)
    }
}

/// Takes the listed members from `values`, and leaves the others as they are.
package struct RulesChange: Hashable, Sendable {
    package enum Member: UInt8, CaseIterable, Sendable {
        case concurrency, rate, order, target, messages, breaker
    }

    package var values: QueueRules
    package var members: [Member]

    package init(_ values: QueueRules = QueueRules(), _ members: [Member] = []) {
        self.values = values
        self.members = members
    }

    func applied(to rules: QueueRules) -> QueueRules {
        var rules = rules
        for member in members {
            switch member {
            case .concurrency: rules.limit.concurrency = values.limit.concurrency
            case .rate: rules.limit.rate = values.limit.rate
            case .order: rules.isOrdered = values.isOrdered
            case .target: rules.target = values.target
            case .messages: rules.takesMessages = values.takesMessages
            case .breaker: rules.breaker = values.breaker
            }
        }
        return rules
    }
}

/// A queue's rules with their times.
package struct QueueSetup: Hashable, Sendable {
    package var rules: QueueRules
    package var createdAt: WallTime
    package var updatedAt: WallTime
}

/// The part of a partition's state that its leader acts on.
package struct AutomationStatus: Equatable, Sendable {
    /// The file came from a backup, and nobody has resumed its pushes and schedules yet.
    package var isSuspended = false
    /// By queue.
    package var rules: [String: QueueRules] = [:]
    /// The revision of the most recently changed schedule.
    package var scheduleRevision: UInt64 = 0

    package var hasPushesOrSchedules: Bool { scheduleRevision > 0 || rules.values.contains(where: \.isPushed) }
}
