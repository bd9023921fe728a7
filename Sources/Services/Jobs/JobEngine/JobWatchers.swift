package import Reactor

/// The requests that wait at a partition's leader for jobs to end. A pure value.
///
/// The node that asked gives up after `watchTime` and asks again. So a request needs no withdrawal, and an ending that
/// goes unreported, as when the file is reopened, is noticed by then.
package struct JobWatchers<Watcher> {
    private var byJob: [JobID: [(watcher: Watcher, until: MonotonicTime)]] = [:]

    package init() {}

    package mutating func add(_ watcher: Watcher, for id: JobID, at now: MonotonicTime) {
        byJob[id, default: []].append((watcher, now + JobLimits.watchTime))
    }

    /// Removes and returns the watchers of these jobs.
    package mutating func take(for ended: [JobID]) -> [Watcher] {
        byJob.isEmpty ? [] : ended.flatMap { byJob.removeValue(forKey: $0) ?? [] }.map(\.watcher)
    }

    package mutating func dropExpired(at now: MonotonicTime) {
        for (id, watches) in byJob where watches[0].until < now {
            let kept = watches.filter { $0.until >= now }
            byJob[id] = kept.isEmpty ? nil : kept
        }
    }
}

extension JobLimits {
    /// How long one `JobQuery.ending` may wait.
    package static let watchTime = Interval.seconds(5)
}

extension JobAnswer {
    /// The answers to `JobQuery.ending`. A job that is not there has ended.
    package static let hasEnded = JobAnswer.changed(count: 1, hasMore: false)
    package static let hasNotEnded = JobAnswer.changed(count: 0, hasMore: false)
}
