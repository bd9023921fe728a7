import Cluster
import Host
import JobEngine
import Logging
import Raft
import Reactor
import Settings
import Synchronization

/// Manages this node's copy of one job partition, if it has one. Opens the file, reopens it after an error, replaces it
/// with a leader's snapshot, and removes it when the partition has moved to other nodes.
///
/// All partitions run on the first loop, where they share the outbox and the links. No method awaits, so requests reach
/// the log in the order of the calls.
actor QueuePartition: LoopActor {
    enum State {
        /// To be opened at this monotonic time.
        case closed(until: MonotonicTime)
        /// There is no file yet: a node that runs alone creates it for the first job.
        case unused
        /// There is no file. A leader may send one.
        case absent
        /// The file is being opened or replaced.
        case busy
        case open(JobStore)
        case closing(then: () -> Void)
    }

    let id: JobPartitionID
    nonisolated let loop: EventLoop
    private let boundHost: LoopBound<HeldPartitions>
    /// Nil if jobs are kept in memory.
    let file: JobFile?
    var state = State.closed(until: .zero) { didSet { host.reconcileSoon() } }
    /// The origin of the log that `state` refers to. Nil until jobs have begun.
    private(set) var origin: JobManifest.Partition?
    var download: Download?
    /// Present while the copy is the sole voter that it was opened as.
    var hold: SoleVoterHold?
    /// A file that was set aside because it differed from the other copies. Nil again once an operator removes it.
    private(set) var divergedFile: String?
    /// A problem with the file, and advice for the operator.
    private var trouble: (reason: String, remedy: String)?
    /// True if another node rejected this copy's snapshot, or if two nodes were found leading at once.
    private var isSuspect = false
    /// True if `trouble` is that a snapshot could not be stored. The open file works, but cannot catch up.
    var lacksSnapshot = false
    /// The disk space while the file is in trouble and not open. `JobStoreStatistics` has that of an open one.
    private var closedRoom: JobDiskSpace?
    private var isMeasuring = false
    /// See `JobPartitionView.headroom`.
    private var headroom: Int?
    /// A problem that affects the file while it is open.
    private var hindrance: (reason: String, remedy: String)?
    /// The number of failures since the file last worked.
    private var failures: UInt64 = 0
    private var openedAt = MonotonicTime.zero
    private(set) var openingCount: UInt64 = 0
    /// The jobs that have expired since this copy began to lead.
    var expiries = ExpiryCounts()
    private var watchers = JobWatchers<JobStore.Completion>()
    private var whenStopped: (() -> Void)?

    /// The delay before reopening a file grows by this much with each consecutive failure.
    private static let retryTime = Interval.seconds(1)
    private static let retryTimeMax = Interval.seconds(5)
    /// A file that failed counts as healthy again after a successful write, or after staying open this long.
    private static let probation = Interval.seconds(5)
    private static let rejection = "another node found this replica damaged"

    init(_ id: JobPartitionID, _ host: LoopBound<HeldPartitions>) {
        self.id = id
        boundHost = host
        loop = host.value.loop
        file = host.value.folder.file(of: id)
        divergedFile = file?.diverged
    }

    var host: HeldPartitions { boundHost.value }

    var use: JobUse {
        switch state {
        case .open(let store): store.replica.status.isUsed ? .used : .unused
        case .unused: .unused
        case .absent: trouble == nil ? .unused : .unknown
        case .closed, .busy, .closing: .unknown
        }
    }

    /// Called once a second.
    func refreshFileStatus() {
        watchers.dropExpired(at: loop.monotonicNow)
        if divergedFile != nil { divergedFile = file?.diverged }
        guard store == nil, trouble != nil, let file else {
            closedRoom = nil
            return
        }
        guard !isMeasuring else { return }
        isMeasuring = true
        loop.offload { [reserve = host.settings.jobs.diskReserve] in
            file.room(above: reserve)
        } completion: { [self] room in
            isMeasuring = false
            closedRoom = room
        }
    }

    /// `target` gives the members that the Raft group should have, or is nil if this node does not know them.
    func adopt(_ target: RaftTarget?, _ settings: JobStoreSettings, headroom: Int?) {
        self.headroom = headroom
        store?.adopt(hasMajorityRoom: headroom != 0)
        store?.adopt(isHeldBack ? nil : target)
        store?.adopt(settings)
        store?.adopt(host.clock)
    }

    var store: JobStore? {
        if case .open(let store) = state { store } else { nil }
    }

    var isLeader: Bool {
        if case .unused = state { true } else { servingStore?.withReplica { $0.raft.role } == .leader }
    }

    /// True if there is no file and no snapshot is arriving.
    var isVacant: Bool {
        if case .absent = state { download == nil } else { false }
    }

    /// Nil if this node has no copy and no problem to report.
    var report: JobReport.Copy? {
        guard let origin else { return nil }
        var copy = JobReport.Copy(logID: origin.logID, failures > 0 ? .failed : .opening)
        copy.trouble = (trouble ?? hindrance).map { "\($0.reason): \($0.remedy)" }
        copy.room = store?.statistics.room(above: host.settings.jobs.diskReserve) ?? closedRoom
        copy.room?.hasError = trouble != nil
        switch state {
        case .closed, .busy, .closing: break
        case .absent:
            guard trouble != nil else { return nil }
            copy.state = .missing
        case .unused:
            copy.state = .open
            copy.isLeader = true
            copy.isSettled = true
            copy.members = RaftMembers(voters: [host.own])
            copy.behind = [0]
        case .open(let store):
            let raft = store.raft
            copy.state = .open
            copy.isLeader = raft.role == .leader && !isHeldBack
            copy.isSettled = raft.isSettled && !isHeldBack
            copy.term = raft.hardState.term
            copy.last = raft.log.last
            copy.members = raft.members
            copy.history = LogHistory(raft)
            if copy.isLeader { copy.behind = raft.members.all.map(raft.behind) }
        }
        return copy
    }

    // MARK: Requests, on the partition's loop

    nonisolated func run(_ command: JobCommand, id: WriteID?, completion: @escaping JobStore.Completion) {
        // A bare closure would be boxed on its way into a generic type, and again on its way out.
        struct Caller { let completion: JobStore.Completion }
        let caller = LoopBound(Caller(completion: completion), on: loop)
        assumeIsolated { $0.submit(command, id: id, completion: caller.value.completion) }
    }

    nonisolated func ask(_ query: JobQuery, completion: @escaping JobStore.Completion) {
        let completion = LoopBound(completion, on: loop)
        assumeIsolated { partition in
            guard case .runTimes(let queue) = query else {
                return partition.answer(query, completion: completion.value)
            }
            partition.answer(query) { [host = partition.host] answer in
                completion.value(answer == .runTimes([]) ? .runTimes(host.times.runTimes(in: queue)) : answer)
            }
        }
    }

    /// See `JobReplica.checkReadyJobs`.
    nonisolated func checkReadyJobs(for request: LeaseRequest, completion: @escaping JobStore.Completion) {
        let completion = LoopBound(completion, on: loop)
        assumeIsolated { partition in
            guard let store = partition.servingStore else {
                return completion.value(partition.isLeader ? .leased([]) : nil)
            }
            store.checkReadyJobs(for: request, completion: completion.value)
        }
    }

    /// See `JobStore.peek`. The answer is nil if the file is not open.
    nonisolated func peek(_ query: JobQuery, completion: @escaping JobStore.Completion) {
        let completion = LoopBound(completion, on: loop)
        assumeIsolated { partition in
            guard let store = partition.store else { return completion.value(nil) }
            store.peek(query, completion: completion.value)
        }
    }

    private func submit(_ command: JobCommand, id: WriteID?, completion: @escaping JobStore.Completion) {
        if host.isFenced, command.addsData { return completion(.refused(.restoring)) }
        // A durable database that is served before the restore would report its keys as missing.
        if host.awaitsRestore, case .durable = command { return completion(.refused(.restoring)) }

        if let store = servingStore {
            if case .durable = command {
                return store.submit(command, id: id, completion: addingDiskStatus(of: store, completion))
            }
            guard let leases = host.leases, leases.hasWaiters else {
                return store.submit(command, id: id, completion: completion)
            }
            return store.submit(command, id: id, guessing: leases.wouldLeaseAtOnce, completion: completion)
        }

        guard case .unused = state else { return completion(nil) }
        let answer = command.answerWithoutJobs
        // The request is sent again as soon as the new file has a leader.
        if answer == nil { open(.found) }
        completion(answer)
    }

    private func answer(_ query: JobQuery, completion: @escaping JobStore.Completion) {
        guard let store = servingStore else { return completion(isLeader ? query.answerWithoutJobs : nil) }
        if case .ending(let id) = query {
            // The store reports answers and endings in order, so no ending falls between the answer and the watch.
            return store.submitQuery(query) { [self] answer in
                guard answer == .hasNotEnded else { return completion(answer) }
                watchers.add(completion, for: id, at: loop.monotonicNow)
            }
        }
        guard case .durable(let call) = query else { return store.submitQuery(query, completion: completion) }
        if host.awaitsRestore, call.request != .figures { return completion(.refused(.restoring)) }
        store.submitQuery(query, completion: addingDiskStatus(of: store, completion))
    }

    /// Wraps `completion`, so that a durable log's answer says whether the disks have room for the databases to grow.
    private func addingDiskStatus(of store: JobStore, _ completion: @escaping JobStore.Completion)
        -> JobStore.Completion
    {
        { [host, headroom] answer in
            guard case .durable(var log) = answer else { return completion(answer) }
            // The node's total may be a few seconds old, and undercount a fast-growing database.
            let bytes = max(LoopParts.of(host.loop).node.durableBytes.load(ordering: .relaxed), log.state.size.bytes)
            let hasOwnRoom = store.statistics.hasRoom(forDatabasesOf: bytes, reserve: host.settings.jobs.diskReserve)
            log.isDiskShort = headroom.map { $0 == 0 || $0 < 2 * bytes } ?? !hasOwnRoom
            completion(.durable(log))
        }
    }
}

// MARK: - The file

extension QueuePartition {
    /// Moves the copy one step towards the state that the manifest requires. Runs after each change and every second.
    func advance() {
        expireDownload()
        let wanted = host.isStopping ? nil : host.manifest?[id]
        switch state {
        case .busy, .closing: break
        case .open(let store):
            if wanted != origin { return close { [self] in state = .closed(until: .zero) } }
            noteHealth(of: store)
        case .closed, .unused, .absent:
            if wanted != origin {
                origin = wanted
                state = .closed(until: .zero)
                trouble = nil
                failures = 0
            }
            guard let origin else { return whenStopped.take()?() ?? () }
            if case .unused = state, !host.isAlone { open(.found) }
            if case .closed(let time) = state, time <= loop.monotonicNow { openOrFoundFile(origin) }
        }
    }

    func stop(completion: @escaping () -> Void) {
        whenStopped = completion
        advance()
    }

    /// Deletes the copy, because this node is no longer a member of the partition's Raft group.
    func remove() {
        if case .absent = state { trouble = nil }
        guard servingStore != nil, let file else { return }
        close { [self] in
            loop.offload(file.remove) { [self] in
                state = .absent
                trouble = nil
                failures = 0
                log(.info, "job partition has moved to other nodes")
            }
        }
    }

    /// Closes the store and calls `next` in the state `busy`. `next` is responsible for leaving that state.
    func close(then next: @escaping () -> Void) {
        guard let store else {
            state = .busy
            return next()
        }
        state = .closing(then: next)
        store.close()
    }

    private func openOrFoundFile(_ origin: JobManifest.Partition) {
        let purpose = origin.founder == host.own ? host.folder.purpose(of: id, logID: origin.logID) : .resume
        guard purpose == .found else { return open(purpose) }
        if host.isAlone, file?.exists != true, file?.restored.exists != true {
            state = .unused
        } else if let isFounded = host.hasCopyElsewhere(id, logID: origin.logID) {
            // A restored data directory may date from before this node founded the log.
            open(isFounded ? .resume : .found)
        }
    }

    func open(_ purpose: JobOpening.Purpose, completion: @escaping () -> Void = {}) {
        guard let origin else { preconditionFailure("partition \(id.rawValue) is opened without a log") }
        state = .busy
        let opening = JobOpening(purpose, file, id, logID: origin.logID, own: host.own)
        JobStore.open(opening, host.storeSettings, drafts: host.redoPreallocator, loop: loop) { [self] result in
            defer { completion() }
            switch result {
            case .failure(let failure): fail(failure)
            case .success(let store) where purpose == .resume: start(store)
            case .success(let store):
                // Record the founding before accepting any job, because a log must never be founded twice.
                host.folder.noteFounded(id, logID: origin.logID) { [self] failure in
                    start(store)
                    if let failure { close { [self] in fail(.file(path: failure.path, reason: failure.reason)) } }
                }
            }
        }
    }

    private func start(_ store: JobStore) {
        state = .open(store)
        isSuspect = false
        openedAt = loop.monotonicNow
        openingCount += 1
        store.adopt(host.clock)
        hold = SoleVoterHold(own: host.own, openedWith: store.raft.members)

        store.start { [self] event in
            switch event {
            case .send(_, let member) where hold?.maySend(to: member) == false:
                handleLinkLost(member.id, isReset: false)
            case .send(let message, let member): host.send(message, of: id, to: member)
            case .ready(let jobs): host.leases?.wake(jobs)
            case .dropped(let jobs): report(jobs)
            case .timed(let samples): for sample in samples { host.times.add(sample, at: loop.monotonicNow) }
            case .jobsEnded(let ids): for answer in watchers.take(for: ids) { answer(.hasEnded) }
            case .changed:
                if !isLeader { expiries = ExpiryCounts() }
                host.reconcileSoon()
            case .fault:
                reportSuspectFile("two nodes lead this partition at once, as if a data directory had been copied")
            case .rewound(let lead): host.noteRewind(by: lead)
            case .snapshotRejected:
                reportSuspectFile(
                    Self.rejection, first: "if that node's log names only finished jobs, purge them. Otherwise ")
            case .snapshotInstalled: if trouble?.reason == Self.rejection { isSuspect = false }
            case .redoLogFailed(let reason):
                log(.warning, "a redo file has failed, so writes are slower for a minute", ["reason": "\(reason)"])
            case .vanished(let path):
                log(.warning, "a job file was deleted while it was in use", ["file": "\(path)"])
                close { [self] in state = .closed(until: .zero) }
            case .ended(let failure):
                guard case .closing(let next) = state else { return fail(failure ?? .missing) }
                if let failure { log(.warning, "a job file was not closed cleanly", ["reason": "\(failure)"]) }
                state = .busy
                next()
            }
        }
    }
}

// MARK: - Trouble

extension QueuePartition {
    func fail(_ failure: JobStoreError) {
        hindrance = nil
        switch failure {
        case .missing:
            state = .absent
            failures = 0
            if host.isAlone { reportTrouble(failure) }
        case .givenUp(let path):
            state = .absent
            failures = 0
            log(.warning, "jobs that were given up are still on this disk; they are not used", ["file": "\(path)"])
        case .setAside, .diverged:
            state = .absent
            failures = 0
            divergedFile = file?.diverged
            reportTrouble(failure)
        case .database, .damaged, .file, .laterVersion, .foreign, .thread:
            failures += 1
            state = .closed(until: loop.monotonicNow + min(failures * Self.retryTime, Self.retryTimeMax))
            reportTrouble(failure)
        }
    }

    func reportTrouble(_ failure: JobStoreError) { reportTrouble("\(failure)", failure.remedy) }

    /// Records a problem, and logs it only the first time.
    private func reportTrouble(_ reason: String, _ remedy: String) {
        let isKnown = trouble?.reason == reason || failures > 1
        trouble = (reason, remedy)
        if !isKnown { log(.error, "jobs can't be kept", ["reason": "\(reason)", "remedy": "\(remedy)"]) }
    }

    private func reportSuspectFile(_ reason: String, first advice: String = "") {
        guard !isSuspect else { return }
        isSuspect = true
        reportTrouble(
            reason, advice + "stop this node, rename \(file?.path ?? "") to end in .damaged, and start it again")
    }

    private func noteHealth(of store: JobStore) {
        let isProven = store.statistics.commits > 0 || loop.monotonicNow >= openedAt + Self.probation
        lacksSnapshot = lacksSnapshot && host.lags(in: id)
        if trouble != nil, !isSuspect, !lacksSnapshot, failures == 0 || isProven {
            trouble = nil
            failures = 0
            log(.info, "jobs can be kept again")
        }

        let before = hindrance?.reason
        let isHung = store.withReplica { $0.isDiskHung }
        hindrance =
            isHung
            ? ("the disk has not answered for seconds", "check the disk (dmesg), or stop this node")
            : store.statistics.shortage.map { ($0, "free disk space, or purge queues") }
        guard let (reason, remedy) = hindrance, reason != before else { return }
        let metadata: Logger.Metadata = ["reason": "\(reason)", "remedy": "\(remedy)"]
        log(isHung ? .error : .warning, isHung ? "jobs can't be kept" : "no room for new jobs on this node", metadata)
    }

    private func report(_ dropped: [DroppedJob]) {
        for job in dropped {
            switch job.cause {
            case .expired(let isOfSchedule):
                expiries.note(in: job.queue, isOfSchedule: isOfSchedule, at: loop.monotonicNow)
            case .deletedDead:
                log(
                    .info, "a dead job was deleted",
                    ["job": "\(job.id)", "queue": "\(job.queue)", "type": "\(job.type)"])
            }
        }
    }

    func log(_ level: Logger.Level, _ message: Logger.Message, _ metadata: Logger.Metadata = [:]) {
        host.logger.log(level: level, message, metadata: metadata.merging(["partition": "\(id.rawValue)"]) { $1 })
    }
}
