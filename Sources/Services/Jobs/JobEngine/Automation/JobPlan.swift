import Cluster
package import Reactor

/// Rarely used options of a job. They are kept in a row of their own, so plain jobs don't pay for them.
package struct JobPlan: Hashable, Sendable {
    package var limit: KeyLimit?
    /// Follow-ups cannot have follow-ups of their own, or one job could multiply without bound.
    package var followUps: [FollowUp] = []
    /// Set if the job came through the QStash front.
    package var message: PushMessage?

    package init() {}

    var hasCosts: Bool { (limit?.cost ?? 1) != 1 || followUps.contains(where: \.job.hasCost) }
}

/// How many leases a queue or a key may have. Nil means no limit.
package struct JobLimit: Hashable, Sendable {
    package var concurrency: Int?
    package var rate: JobRate?

    package init(concurrency: Int? = nil, rate: JobRate? = nil) {
        self.concurrency = concurrency
        self.rate = rate
    }
}

/// At most `count` leases begin within any interval of length `per`.
package struct JobRate: Hashable, Sendable {
    package var count: Int
    package var per: Interval

    package init(count: Int, per: Interval) {
        self.count = count
        self.per = per
    }
}

/// A limit that the jobs of one queue with the same key share. The newest job's limit applies to all of them.
package struct KeyLimit: Hashable, Sendable {
    package var key: String
    package var limit: JobLimit
    /// What each start of this job spends of the key's rate (job rule: costs). Any other than 1 needs version 13.
    package var cost: Int

    package init(key: String, _ limit: JobLimit, cost: Int = 1) {
        self.key = key
        self.limit = limit
        self.cost = cost
    }

    /// Begins the keys that Tribe gives to jobs of the same work, so that they run one at a time
    /// (job rule: serial keys). Version 12 of the tables drops them for an implicit sequence.
    static let serialPrefix = "tribe:serial:"

    /// Schedules' keys sort first, so a bounded look at these keys sees them. With the type in it, a tick of an earlier
    /// type, which no worker may take any more, holds up no later one.
    package static func serial(schedule id: String, type: String) -> KeyLimit { serial("cron", "\(type)\n\(id)") }

    package static func serial(type: String, key: String) -> KeyLimit { serial("key", "\(type)\n\(key)") }

    /// Hashed, because a type and a key together may be longer than a key.
    private static func serial(_ kind: String, _ name: String) -> KeyLimit {
        let hash = String(XXH3.hash(name.utf8.span, seed: 0), radix: 16)
        return KeyLimit(key: "\(serialPrefix)\(kind):\(hash)", JobLimit(concurrency: 1))
    }

    static func isSerial(_ key: String) -> Bool { key.utf8.starts(with: serialPrefix.utf8) }

    package var isSerial: Bool { Self.isSerial(key) }
}

package struct KeyFigures: Hashable, Sendable {
    package var limit: JobLimit
    package var running: Int
    /// The number of held and ready jobs, each counted up to `JobLimits.concurrencyMax`.
    package var waiting: Int
    /// Leases that count against the rate now.
    package var recent: Int
}

/// A job that joins its parent's queue in the transaction that settles the parent.
package struct FollowUp: Hashable, Sendable {
    package enum Trigger: UInt8, Sendable {
        case completed = 0
        case dead = 1
        /// Each attempt that completes or fails.
        case attempt = 2
    }

    package var trigger: Trigger
    package var job: NewJob

    package init(on trigger: Trigger, _ job: NewJob) {
        self.trigger = trigger
        self.job = job
    }
}

/// Where a job is sent. The URL and the header values are secrets; `origin` and the header names are not.
package struct PushTarget: Hashable, Sendable {
    package struct Header: Hashable, Sendable {
        package var name: String
        package var value: String

        package init(_ name: String, _ value: String) {
            self.name = name
            self.value = value
        }
    }

    package var url: String
    package var origin: String
    package var headers: [Header]

    package init(url: String, origin: String, headers: [Header] = []) {
        self.url = url
        self.origin = origin
        self.headers = headers
    }

    var withoutSecrets: PushTarget {
        PushTarget(url: origin, origin: origin, headers: headers.map { Header($0.name, "") })
    }
}

/// The request that a QStash message stands for. Its body is the job's payload, as a JSON string.
package struct PushMessage: Hashable, Sendable {
    package enum Kind: UInt8, Sendable {
        case text = 0
        case base64 = 1
        /// The body is a report on the parent's attempt.
        case callback = 2
        case failureCallback = 3
    }

    package var kind: Kind
    package var method: String
    package var target: PushTarget
    /// The text of `Upstash-Retry-Delay`.
    package var retryDelay: String?
    /// No route shows the body.
    package var isRedacted = false

    package init(_ kind: Kind, method: String, _ target: PushTarget) {
        self.kind = kind
        self.method = method
        self.target = target
    }
}

/// How the leader calls the application with a leased job.
package struct PushOrder: Hashable, Sendable {
    package enum Destination: Hashable, Sendable {
        case queue(PushTarget)
        case message(PushMessage)
        /// A plain job in a queue that is for messages.
        case none
    }

    package var destination: Destination
    /// How long the job waits if this attempt fails.
    package var backoff: Interval
    /// Whether a follow-up receives the result.
    package var passesResultOn: Bool
    package var timeout: Interval
    package var source: CallbackSource?
}
