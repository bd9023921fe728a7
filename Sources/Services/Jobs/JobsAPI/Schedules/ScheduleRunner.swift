import Cluster
import JobEngine
import Logging
import Raft
import Reactor

/// Fires the schedules of the partitions that this node leads. Used on the first loop; `Scheduler` decides.
final class ScheduleRunner {
    /// One partition's schedules during one term. At most one request is in flight, so answers cannot be reordered.
    private final class Timetable {
        let partition: QueuePartition
        let opening: UInt64
        let term: Term
        var scheduler = Scheduler()
        var isBusy = false
        /// After a refusal, such as for a full disk, nothing is retried before this monotonic time.
        var pauseUntil = MonotonicTime.zero

        init(_ partition: QueuePartition, _ copy: QueuePartition.OpenCopy) {
            self.partition = partition
            opening = copy.opening
            term = copy.term
        }
    }

    /// The number of ticks for which this node has enqueued a job since it started.
    private(set) var ticks = 0

    private let held: HeldPartitions
    private var timetables: [JobPartitionID: Timetable] = [:]
    private var timer: LoopTimer?

    /// The longest sleep. It is short because the wall clock may be changed at any time.
    private static let sleepMax = Interval.seconds(1)

    init(_ held: HeldPartitions) {
        self.held = held
        timer = LoopTimer(loop: held.loop) { [unowned self] in runTimetables() }
    }

    /// Time zones that this node lacks. Their schedules cannot fire.
    var missingZones: [String] { Set(timetables.values.flatMap(\.scheduler.missingZones)).sorted() }

    func forgetZones() {
        timetables = [:]
        held.reconcileSoon()
    }

    /// Called when leaders or schedules may have changed.
    func updateTimetables() {
        for (partition, status) in zip(held.all, held.statuses) {
            guard status.isLeader, let copy = status.copy, copy.automation.scheduleRevision > 0 else {
                timetables[partition.id] = nil
                continue
            }
            let known = timetables[partition.id]
            if known?.opening != copy.opening || known?.term != copy.term || known?.scheduler.isCluttered == true {
                timetables[partition.id] = Timetable(partition, copy)
            }
        }
        runTimetables()
    }

    private func runTimetables() {
        // Until another node has confirmed this one's clock, a tick could be early.
        guard !held.isStopping, !timetables.isEmpty, held.clock.trust != .unknown, held.clock.trust != .unchecked else {
            return
        }

        let now = held.clusterTime
        var sleep = Self.sleepMax
        for timetable in timetables.values where !timetable.isBusy && timetable.pauseUntil <= held.loop.monotonicNow {
            // The file may have closed since the last reconciliation.
            guard let copy = timetable.partition.status.copy, copy.opening == timetable.opening else { continue }
            let status = copy.automation
            if timetable.scheduler.revision < status.scheduleRevision {
                load(timetable, current: status.scheduleRevision)
            } else if !held.isSuspended(status), !held.isFenced {
                fire(timetable.scheduler.due(at: now), timetable)
                if !timetable.isBusy { sleep = min(sleep, timetable.scheduler.deadline.since(now)) }
            }
        }
        timer?.start(after: sleep)
    }

    private func load(_ timetable: Timetable, current: UInt64) {
        timetable.isBusy = true
        timetable.partition.peek(.timings(after: timetable.scheduler.revision)) { [self] answer in
            guard case .timings(let timings) = answer else { return finish(timetable, isRefused: true) }
            let names = timetable.scheduler.unknownZones(in: timings)
            held.loop.offload {
                ZoneRules.read(names)
            } completion: { [self] zones in
                timetable.scheduler.adopt(timings, current: current, zones: zones)
                finish(timetable, isRefused: false)
            }
        }
    }

    private func fire(_ firings: [Firing], _ timetable: Timetable) {
        guard !firings.isEmpty else { return }
        timetable.isBusy = true
        timetable.partition.run(.fire(firings), id: nil) { [self] answer in
            guard case .timings(let timings) = answer else { return finish(timetable, isRefused: true) }
            timetable.scheduler.replace(firings, with: timings)
            let lasts = Dictionary(timings.map { ($0.number, $0.last) }) { $1 }
            let done = firings.filter { lasts[$0.number] == $0.through }
            ticks += done.count { $0.tick != nil }
            if case let count = done.count(where: { $0.through < $0.last }), count > 0 {
                held.logger.warning(
                    "a wrong clock made schedules fire early: they continue from now",
                    metadata: ["schedules": "\(count)"])
            }
            finish(timetable, isRefused: false)
        }
    }

    private func finish(_ timetable: Timetable, isRefused: Bool) {
        timetable.isBusy = false
        if isRefused { timetable.pauseUntil = held.loop.monotonicNow + Self.sleepMax }
        runTimetables()
    }
}
