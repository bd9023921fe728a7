package import Reactor

/// Asks for some of a queue's limit keys.
package struct KeyQuery: Hashable, Sendable {
    package enum Selection: Hashable, Sendable {
        case one(String)
        /// Those that have waited longest, and then others by name.
        case waiting
        /// A page by name. `text` must occur in the name, whatever the case of A to Z.
        case named(after: String?, text: String?, onlyOverridden: Bool)
    }

    package var queue: String
    package var selection: Selection
    package var limit: Int

    package init(queue: String, _ selection: Selection, limit: Int = JobLimits.keysPerPageMax) {
        self.queue = queue
        self.selection = selection
        self.limit = limit
    }
}

/// The answer to a `KeyQuery` or a `KeyChange`.
package struct KeyPage: Hashable, Sendable {
    package var keys: [KeyDetails] = []
    /// The name after which the next page by name begins.
    package var next: String?
    /// The queue has further keys that the selection covers, or may have.
    package var hasMore = false
    /// A started job keeps its slot in this queue, also while its key is paused.
    package var isOrdered = false
    /// The change has created the queue.
    package var isQueueNew = false
    /// False if the change has set only what was set already.
    package var isChanged = false

    package init() {}
}

package struct KeyDetails: Hashable, Sendable {
    /// Why the key's next job cannot start.
    package enum Hold: Hashable, Sendable {
        case pause
        case concurrency
        case rate(until: WallTime)
    }

    package var name: String
    /// The numbers of its newest job. Empty while it has no unfinished job.
    package var own = JobLimit()
    package var override: KeyOverride?
    package var running = 0
    package var ready = 0
    package var held = 0
    /// The count has stopped at `held`.
    package var hasMoreHeld = false
    /// The costs that count against the rate now.
    package var spent = 0
    /// Since when the held job with the longest wait has been due.
    package var heldSince: WallTime?
    package var startedAt: WallTime?
    /// Nil if no job waits, or the next one waits only for a worker or for the queue's own rules.
    package var hold: Hold?

    package init(name: String) { self.name = name }

    package var limit: JobLimit { own.under(override) }
}

/// A key whose running jobs fill its concurrency while others are held (job rule: stalled keys).
package struct StalledKey: Hashable, Sendable {
    package var name: String
    /// Its last start, or when its oldest held job fell due if that is later.
    package var since: WallTime
}
