import Cluster
import Raft
import Reactor

/// A leader's clock for one term, and when it has to put a `JobTick` or a `JobRewind` into the log. An idle partition
/// writes nothing.
///
/// The partition's time drifts slowly towards the `ClusterClock`. It jumps if the two stay far apart for ten seconds,
/// or at once if it is known to be ahead.
struct PartitionClock: Sendable {
    enum Entry {
        case tick(JobTick)
        case rewind(JobRewind)

        var bytes: [UInt8] {
            switch self {
            case .tick(let tick): tick.bytes
            case .rewind(let rewind): rewind.bytes
            }
        }
    }

    /// The partition's time is far from the cluster's.
    private struct Gap {
        let isAhead: Bool
        /// When the gap was noticed.
        let since: MonotonicTime
        /// The partition's time then.
        let time: WallTime

        /// A rewind moves the steps' waits from this millisecond on, and the jobs after it. So it must hold no entry:
        /// it is later than all those before the gap, and `time(at:)` skips it.
        var boundary: WallTime { time + .milliseconds(1) }
    }

    let term: Term
    /// When the next entry is due.
    private(set) var deadline = MonotonicTime.never
    /// A rewind is in the log and not applied. A later entry would bring the wrong time back.
    private(set) var isRewinding = false
    /// How far the partition's time is ahead of the cluster's. Nil if small or unknown.
    private(set) var lead: Interval?

    private var clock: JobClock
    /// The clock goes on from the last entry, because no other node has confirmed this one's.
    private var isUnchecked: Bool
    private var gap: Gap?
    private var hasRewound = false
    /// No lease ends before this monotonic time, or an outage would run every job twice (job rule: grace period).
    private var leasesFrom: MonotonicTime
    /// The retention that this leader last put into the log.
    private var retention: JobRetention?
    private var retentionCursor: Int?
    /// The entry that is not applied yet. There is one at a time.
    private var pending: LogIndex?
    private var pauseUntil = MonotonicTime.zero

    /// The delay before retrying an entry that the log or the disk had no room for.
    private static let retryTime = Interval.milliseconds(250)
    /// The smallest gap that counts, and how long it has to last.
    private static let gapMin = Interval.seconds(5)
    private static let gapTime = Interval.seconds(10)

    init(
        _ term: Term, _ status: JobDatabaseStatus, _ settings: JobStoreSettings, _ cluster: ClusterClock,
        at moment: Moment
    ) {
        self.term = term
        isUnchecked = cluster.trust == .unchecked && status.time > .zero
        clock = JobClock(
            wall: isUnchecked ? .zero : cluster.wall(at: moment), monotonic: moment.monotonic, last: status.time)
        leasesFrom = moment.monotonic + settings.leaseGrace
    }

    mutating func time(at moment: Moment, _ status: JobDatabaseStatus, _ cluster: ClusterClock) -> WallTime {
        let wall = isUnchecked ? nil : cluster.wall(at: moment)
        let time = clock.now(wall: wall, monotonic: moment.monotonic)
        // The last leader's entries may be applied only after this term began.
        let earliest =
            if let gap, gap.isAhead { max(status.time, gap.boundary + .milliseconds(1)) } else { status.time }
        guard time < earliest else { return time }
        clock = JobClock(wall: .zero, monotonic: moment.monotonic, last: earliest)
        return earliest
    }

    /// Rewrites when new jobs start and waits end, so that none is early once the partition's time is set. Schedules
    /// get the wall clock.
    func translate(_ command: JobCommand, time: WallTime, wall: WallTime) -> JobCommand {
        if case .schedule(var request) = command {
            request.now = wall
            return .schedule(request)
        }
        guard gap != nil || isUnchecked else { return command }
        if case .many(let requests) = command { return .many(requests.map { translate($0, time: time, wall: wall) }) }
        if case .step(var request) = command, case .wait(let token, let start) = request.action {
            request.action = .wait(token, until: translate(start, time: time, wall: wall))
            return .step(request)
        }
        if case .step(var request) = command, case .spawn(let token, let jobs, let queue) = request.action {
            request.action = .spawn(token, jobs: translate(jobs, time: time, wall: wall), queue: queue)
            return .step(request)
        }
        guard case .enqueue(let request) = command else { return command }
        return .enqueue(translate(request, time: time, wall: wall))
    }

    private func translate(_ request: EnqueueRequest, time: WallTime, wall: WallTime) -> EnqueueRequest {
        var request = request
        request.jobs = translate(request.jobs, time: time, wall: wall)
        return request
    }

    private func translate(_ jobs: [NewJob], time: WallTime, wall: WallTime) -> [NewJob] {
        var jobs = jobs
        for index in jobs.indices { jobs[index].start = translate(jobs[index].start, time: time, wall: wall) }
        return jobs
    }

    private func translate(_ start: NewJob.Start, time: WallTime, wall: WallTime) -> NewJob.Start {
        let isAhead = gap?.isAhead == true
        return switch start {
        case .at(let date) where isAhead: .after(date.since(wall))
        case .after(let delay) where !isAhead && delay > .zero: .at(max(time, wall) + min(delay, JobLimits.waitMax))
        case .now, .at, .after: start
        }
    }
}

// MARK: - Entries

extension PartitionClock {
    mutating func dueEntry(
        at moment: Moment, _ status: JobDatabaseStatus, _ settings: JobStoreSettings, _ cluster: ClusterClock
    ) -> Entry? {
        deadline = .never
        guard !isRewinding else { return nil }
        compare(with: cluster, at: moment, status, settings)
        guard pending == nil else { return nil }
        let now = moment.monotonic
        let time = time(at: moment, status, cluster)
        if let gap, gap.isAhead {
            // A tick would start jobs early.
            deadline = max(gap.since + (cluster.isCertain ? .zero : Self.gapTime), pauseUntil)
            guard deadline <= now else { return nil }
            return .rewind(JobRewind(time: cluster.wall(at: moment), relativeSince: gap.boundary))
        }

        if let ready = status.nextReady { deadline = now + ready.since(time) }
        if let end = status.nextLeaseEnd { deadline = min(deadline, max(now + end.since(time), leasesFrom)) }
        if retentionCursor != nil || retention != settings.retention { deadline = now }
        deadline = max(deadline, pauseUntil)
        guard deadline <= now else { return nil }
        return .tick(
            JobTick(
                time: time, leasesMayEnd: now >= leasesFrom, retention: settings.retention,
                retentionCursor: retentionCursor))
    }

    /// Tracks the gap, and jumps forward if the partition stays behind the cluster's time. A lone clock that jumps
    /// ahead may be wrong, so the partition jumps with it only if that undoes a rewind.
    private mutating func compare(
        with cluster: ClusterClock, at moment: Moment, _ status: JobDatabaseStatus, _ settings: JobStoreSettings
    ) {
        let time = time(at: moment, status, cluster)
        let wall = cluster.wall(at: moment)
        let isAhead = time > wall + Self.gapMin && (cluster.trust == .agreed || cluster.trust == .sole)
        let isBehind = time + Self.gapMin < wall && (cluster.trust == .agreed || hasRewound)
        lead = isAhead ? time.since(wall) : nil
        if !isAhead, !isBehind {
            gap = nil
        } else if gap?.isAhead != isAhead {
            gap = Gap(isAhead: isAhead, since: moment.monotonic, time: time)
        }

        let isOverdue = gap.map { !$0.isAhead && $0.since + Self.gapTime <= moment.monotonic } ?? false
        guard isOverdue || (isUnchecked && cluster.trust != .unchecked) else { return }
        clock = JobClock(wall: wall, monotonic: moment.monotonic, last: time)
        isUnchecked = false
        leasesFrom = moment.monotonic + settings.leaseGrace
        if !isAhead { gap = nil }
    }

    mutating func proposed(_ entry: Entry, _ proposal: RaftProposal, at moment: Moment) {
        guard case .accepted(let position) = proposal else { return pause(at: moment) }
        pending = position.index
        deadline = .never
        switch entry {
        case .tick(let tick):
            retention = tick.retention
            retentionCursor = nil
        case .rewind: isRewinding = true
        }
    }

    mutating func handleResults(_ results: JobResults, _ cluster: ClusterClock, at moment: Moment) {
        retentionCursor = results.retentionCursor ?? retentionCursor
        guard let index = pending, index <= results.status.applied else { return }
        pending = nil
        if isRewinding {
            clock = JobClock(wall: cluster.wall(at: moment), monotonic: moment.monotonic, last: results.status.time)
            isRewinding = false
            hasRewound = true
            gap = nil
            lead = nil
        }
        guard case .refused = results.answers.first(where: { $0.position.index == index })?.answer else { return }
        retention = nil
        pause(at: moment)
    }

    private mutating func pause(at moment: Moment) {
        pauseUntil = moment.monotonic + Self.retryTime
        deadline = pauseUntil
    }
}
