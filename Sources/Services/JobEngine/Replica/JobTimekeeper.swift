import Cluster
import Raft

/// A leader's clock for one term, and when it has to put a `JobTick` into the log. An idle partition writes nothing.
struct JobTimekeeper: Sendable {
    let term: Term
    /// When the next tick is due, in monotonic milliseconds.
    private(set) var deadline = UInt64.max

    private var clock: JobClock
    /// No lease ends before this monotonic time (Job rule 22).
    private let leasesFrom: UInt64
    /// As the log has it from this leader.
    private var retention: JobRetention?
    private var oldPlace: Int?
    /// The tick that is not applied yet. There is one at a time.
    private var pending: LogIndex?
    private var pauseUntil: UInt64 = 0

    /// Milliseconds until a tick is tried again that the log or the disk had no room for.
    private static let retryTime: UInt64 = 250

    init(_ term: Term, _ status: JobCopyStatus, _ settings: JobStoreSettings, at moment: Moment) {
        self.term = term
        let wall = settings.trustsClock || status.time == 0 ? moment.wall : 0
        clock = JobClock(wall: wall * 1_000, monotonic: moment.monotonic * 1_000, last: status.time)
        leasesFrom = moment.monotonic + settings.leaseGrace
    }

    /// Milliseconds since 1970.
    mutating func time(at moment: Moment, _ status: JobCopyStatus) -> UInt64 {
        let time = clock.now(wall: moment.wall * 1_000, monotonic: moment.monotonic * 1_000)
        guard time < status.time else { return time }
        // The last leader's entries were applied only after this term began.
        clock = JobClock(wall: 0, monotonic: moment.monotonic * 1_000, last: status.time)
        return status.time
    }

    mutating func dueTick(at moment: Moment, _ status: JobCopyStatus, _ settings: JobStoreSettings) -> JobTick? {
        deadline = .max
        guard pending == nil else { return nil }
        let (now, time) = (moment.monotonic, time(at: moment, status))
        if let ready = status.nextReady { deadline = now + (max(ready, time) - time) }
        if let end = status.nextLeaseEnd { deadline = min(deadline, max(now + (max(end, time) - time), leasesFrom)) }
        if oldPlace != nil || retention != settings.retention { deadline = now }
        deadline = max(deadline, pauseUntil)
        guard deadline <= now else { return nil }
        return JobTick(time: time, leasesMayEnd: now >= leasesFrom, retention: settings.retention, oldPlace: oldPlace)
    }

    mutating func proposed(_ tick: JobTick, _ proposal: RaftProposal, at moment: Moment) {
        guard case .accepted(let position) = proposal else { return pause(at: moment) }
        (pending, retention, oldPlace, deadline) = (position.index, tick.retention, nil, .max)
    }

    mutating func take(_ results: JobResults, at moment: Moment) {
        oldPlace = results.oldPlace ?? oldPlace
        guard let index = pending, index <= results.status.applied else { return }
        pending = nil
        guard case .refused = results.answers.first(where: { $0.position.index == index })?.answer else { return }
        retention = nil
        pause(at: moment)
    }

    private mutating func pause(at moment: Moment) {
        pauseUntil = moment.monotonic + Self.retryTime
        deadline = pauseUntil
    }
}
