package import Reactor

/// What an operator or an application has set for one limit key (job rule: overrides).
package struct KeyOverride: Hashable, Sendable {
    /// Each number that is set outranks the jobs' own.
    package var limit = JobLimit()
    package var isPaused = false
    /// Who made the latest change, and when.
    package var author = ""
    package var changedAt = WallTime.zero

    /// Tribe's own keys begin with this, and have no overrides.
    package static let reservedPrefix = "tribe:"

    package init() {}

    package var isEmpty: Bool { limit == JobLimit() && !isPaused }
}

/// Takes the listed members from its own values, and leaves the others of the key's override as they are.
package struct KeyChange: Hashable, Sendable {
    package enum Member: UInt8, CaseIterable, Sendable {
        case concurrency, rate, pause
    }

    package var queue: String
    package var key: String
    package var author: String
    package var members: [Member]
    package var limit = JobLimit()
    package var isPaused = false

    /// Without further values, it removes these members.
    package init(queue: String, key: String, author: String = "", _ members: [Member] = []) {
        self.queue = queue
        self.key = key
        self.author = author
        self.members = members
    }

    /// False if it only removes members.
    package var setsAnything: Bool { !applied(to: KeyOverride()).isEmpty }

    func applied(to override: KeyOverride) -> KeyOverride {
        var override = override
        for member in members {
            switch member {
            case .concurrency: override.limit.concurrency = limit.concurrency
            case .rate: override.limit.rate = limit.rate
            case .pause: override.isPaused = isPaused
            }
        }
        return override
    }
}

extension JobLimit {
    /// The numbers in force, if these are the jobs' own.
    package func under(_ override: KeyOverride?) -> JobLimit {
        JobLimit(concurrency: override?.limit.concurrency ?? concurrency, rate: override?.limit.rate ?? rate)
    }
}
