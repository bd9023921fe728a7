package import Cluster
import DequeModule
package import Raft
package import Reactor

/// One copy of a partition: its log and its machine, in one database. It does the tasks of a `JobReplica`, reads no
/// clock, and has no thread of its own.
package final class JobDatabase {
    let machine: JobMachine
    let log: JobLog
    /// The next commit must save the log's state, even if no job has changed.
    private var needsSave = false
    /// The queue at which the search for old jobs goes on.
    private var retentionCursor = 0
    /// A checksum request that is waiting for its entry to be applied.
    private var probe: StateProbe?
    /// The redo checkpoint that the next commit stores. If nil, there is no redo log, and only commits make writes
    /// durable.
    package private(set) var redoCheckpoint: RedoCheckpoint?
    /// The redo checkpoint as of the last commit. One that a crash left with no writes to replay stays until the next
    /// save.
    package private(set) var storedCheckpoint: RedoCheckpoint?
    /// See `JobDiskSpace.logShare`.
    var logShare = Int.max
    /// The same if this were the only partition.
    var logRoom = Int.max

    /// Entries are kept for absent members until they exceed both this size and half of the file. Beyond that, a
    /// snapshot is cheaper.
    private static let logBytesMax = 256 << 20
    /// A snapshot replaces entries only if it saves this much, and an eighth of its own size.
    private static let snapshotSavingMin = 8 << 20

    /// The commands that a copy without other members accepts as its disk fills up (job rule: disk space).
    package enum Admission: Sendable {
        case all
        case noNewJobs
        case nothing
    }

    package init(_ database: Database, _ partition: JobPartitionID) throws(JobStoreError) {
        machine = try JobMachine(database, partition)
        do throws(DatabaseError) {
            log = try JobLog(database, try JobLogState(in: database))
            storedCheckpoint = try RedoCheckpoint.stored(in: database)
        } catch {
            throw .database(error)
        }
        adoptState()
    }

    package var database: Database { machine.database }

    package func storedRaftState() throws(DatabaseError) -> RaftInitialState { try log.stored() }

    /// Reads the logs of all durable databases, and throws if one is not whole. A page would not notice a lost chunk.
    package func checkDurableLogs() throws(DatabaseError) {
        if let number = try machine.durableTables.damagedDatabases().first { throw DurableTables.damaged(number) }
    }

    private func adoptState() {
        machine.defaultRetention = log.state.retention
        machine.requests.skipped = log.state.skippedTime
        machine.tables.hasOtherCopies = log.state.members.members.all.count > 1
    }

    // MARK: Beginnings

    /// Makes this copy the only voter of a new log. Its jobs stay, and so do those of entries that it had not applied:
    /// they may have been acknowledged.
    package func found(_ id: UInt64, as own: RaftMember) throws(DatabaseError) {
        try machine.begin()
        machine.tables.hasOtherCopies = false
        var results = JobResults()
        if let last = log.unapplied.last { try apply(through: last.index, .all, &results) }
        // A new log has no other copy yet, so it needs no entry to upgrade its machine version.
        try machine.upgradeMachine(to: .families)
        log.state.logID = id
        log.state.members = RaftMembersRecord(RaftMembers(voters: [own]), since: log.state.applied.index)
        try restart(RaftHardState(term: log.state.hardState.term))
    }

    /// Makes a leader's snapshot this node's own copy (job rule: snapshots).
    package func adoptSnapshot(hardState: RaftHardState) throws(DatabaseError) {
        try machine.begin()
        try restart(hardState)
    }

    private func restart(_ hardState: RaftHardState) throws(DatabaseError) {
        try log.clear()
        log.state.hardState = hardState
        needsSave = true
        adoptState()
        try commit()
    }
}

// MARK: - Tasks

extension JobDatabase {
    /// Does the tasks in a transaction that stays open until `commit`.
    package func stage(_ tasks: [JobTask], admitting admission: Admission = .all) throws(DatabaseError) -> JobResults {
        if !database.isInTransaction { try machine.begin() }
        var results = JobResults()
        let before = log.state
        let wasAlone = isAlone(with: tasks)
        for task in tasks {
            switch task {
            case .write(let write): try storeWrite(write, admission, &results)
            case .apply(let index): try apply(through: index, admission, &results)
            case .release(let index): try log.drop(through: index)
            case .read(let ticket, let read): results.reads.append((ticket, try answer(read)))
            case .fetch(let fetch, allowsSnapshot: true) where try isSnapshotSmaller(than: fetch):
                results.fetched.append((fetch.member, []))
            case .fetch(let fetch, _):
                let entries = try log.read(fetch.first, through: fetch.last, bytesMax: fetch.bytesMax)
                results.fetched.append((fetch.member, Array(entries.prefix(RaftMessage.entriesMax))))
            case .checksum(let probe):
                self.probe = probe
                try answerProbe(&results)
            case .tidy(let time): if admission != .nothing { try runMaintenance(at: time, &results) }
            }
        }

        // A sole member need not sync entries that change no job, because no other node knows their numbers.
        if !wasAlone, log.state != before || results.write != nil { needsSave = true }
        results.needsCommit = results.needsCommit || results.write != nil || wasAlone
        results.ready = try machine.takeReady()
        results.dropped = exchange(&machine.dropped, with: [])
        results.ended = exchange(&machine.ended, with: [])
        results.samples = exchange(&machine.samples, with: [])
        results.status = try status()
        return results
    }

    /// Returns when all that was staged is on the disk.
    package func commit() throws(DatabaseError) {
        guard database.isInTransaction else { return }
        try log.saveEntries()
        if needsSave || (redoCheckpoint != nil && redoCheckpoint != storedCheckpoint) { machine.noteChange() }
        if machine.isChanged {
            try log.save()
            if redoCheckpoint != storedCheckpoint { try RedoCheckpoint.store(redoCheckpoint, in: database) }
        }
        try machine.commit()
        if machine.isChanged { storedCheckpoint = redoCheckpoint }
        needsSave = false
    }

    /// Commits, including the state that a sole member keeps only in memory, so that the file can be reopened.
    func saveAll() throws(DatabaseError) {
        if !database.isInTransaction { try machine.begin() }
        needsSave = true
        try commit()
    }

    /// Deletes the oldest entries up to `index`, and commits. Returns false if there were none.
    func dropEntries(through index: LogIndex) throws(DatabaseError) -> Bool {
        guard log.state.base.index < min(index, log.state.applied.index) else { return false }
        if !database.isInTransaction { try machine.begin() }
        try log.drop(through: index)
        try saveAll()
        return true
    }

    /// Whether no other member knows the entries of these tasks, so that this copy may still refuse them.
    package func isAlone(with tasks: [JobTask]) -> Bool {
        log.state.members.members.all.count == 1 && log.state.base == log.state.applied && log.unapplied.isEmpty
            && !needsSave
            && tasks.allSatisfy { if case .write(let write) = $0 { write.isForMachineAlone } else { true } }
    }

    /// Rolls back the transaction. Only for a copy without other members.
    func undo(to state: JobLogState) throws(DatabaseError) {
        try machine.undo()
        log.state = state
        try log.clear()
        adoptState()
    }

    package func status() throws(DatabaseError) -> JobDatabaseStatus {
        let due = try machine.tables.deadlines()
        var wake = try machine.automation.nextWake
        var leaseEnd = due.leaseEnd
        if let holds = machine.sequences?.holds, !holds.isEmpty {
            wake = [wake, try holds.nextEnd(areRunning: false)].compactMap(\.self).min()
            leaseEnd = [leaseEnd, try holds.nextEnd(areRunning: true)].compactMap(\.self).min()
        }
        return JobDatabaseStatus(
            applied: log.state.applied.index, base: log.state.base.index, time: machine.time,
            nextReady: due.ready.map { min($0, wake ?? .never) } ?? wake, nextLeaseEnd: leaseEnd,
            isUsed: machine.last.number > 0, automation: machine.automation.status,
            failures: machine.failures, waitCounts: machine.waitCounts, databases: machine.durableTables.rows,
            machineVersion: machine.machineVersion)
    }

    private func storeWrite(_ write: RaftWrite, _ admission: Admission, _ results: inout JobResults)
        throws(DatabaseError)
    {
        results.write = write.number
        if let old = redoCheckpoint { redoCheckpoint = RedoCheckpoint(generation: old.generation, write: write.number) }
        if let hardState = write.hardState { log.state.hardState = hardState }
        if let first = write.entries.first, first.index <= write.committed { results.awaitsCommit = true }
        let isStored = !write.isForMachineAlone || write.entries.last?.index != write.committed
        try log.append(write.entries, isStored: isStored)
        try apply(through: write.committed, admission, &results)
        if !isStored { try log.clear() }
    }

    /// Compares all entries that the follower lacks with the rest of the file.
    private func isSnapshotSmaller(than fetch: RaftFetch) throws(DatabaseError) -> Bool {
        guard log.bytes > Self.snapshotSavingMin else { return false }
        let snapshotBytes = try database.usedBytes - log.bytes
        let limit = snapshotBytes + snapshotBytes / 8 + Self.snapshotSavingMin
        guard log.bytes > limit else { return false }
        return try log.bytes(from: fetch.first) > limit
    }

    private func runMaintenance(at time: WallTime?, _ results: inout JobResults) throws(DatabaseError) {
        results.needsCommit = true
        try machine.forgetExpired()
        if let time { results.retentionCursor = try machine.findOld(from: &retentionCursor, at: time) }
        guard log.bytes > min(Self.logBytesMax, logShare) else { return }
        let usedBytes = try database.usedBytes
        // A member that is sent a large snapshot needs all entries that are written meanwhile, or yet another snapshot.
        let room = max(logShare, min(usedBytes - log.bytes, logRoom))
        let limit = min(max(Self.logBytesMax, usedBytes / 2), room)
        while log.bytes > limit, log.state.base != log.state.applied {
            // The older half at a time, because a follower that is only slow needs the newest entries.
            let middle = (log.state.base.index.rawValue + log.state.applied.index.rawValue + 1) / 2
            try log.drop(through: LogIndex(rawValue: middle))
        }
    }

    private func answerProbe(_ results: inout JobResults) throws(DatabaseError) {
        guard let probe, probe.position == log.state.applied else { return }
        self.probe = nil
        let (value, next) = try machine.checksum(from: probe.first)
        results.checksum = (StateChecksum(probe, value: value), next)
    }

    private func answer(_ read: JobRead) throws(DatabaseError) -> JobAnswer? {
        switch read {
        case .query(let query): try machine.answer(query)
        case .probe(let request, let id): try machine.mayGrant(request, id: id) ? nil : .leased([])
        case .look(let request): try machine.mayGrant(request, id: nil) ? .hasReadyJobs : .leased([])
        }
    }
}

// MARK: - The redo log

extension JobDatabase {
    /// Makes the next commit store this redo checkpoint. Nil removes the stored one.
    package func stage(redoCheckpoint: RedoCheckpoint?) throws(DatabaseError) {
        if !database.isInTransaction { try machine.begin() }
        self.redoCheckpoint = redoCheckpoint
        needsSave = true
    }

    /// Commits the writes that only the redo log has. If there are none it writes nothing, so it works on a full disk.
    ///
    /// - Parameter redoLog: empty if the file is missing.
    package func replay(_ redoLog: [UInt8], _ limits: RedoLimits = RedoLimits()) throws(DatabaseError) {
        guard let storedCheckpoint else { return }
        let (writes, damage) = RedoCodec.writes(in: redoLog, of: limits.redoLogBytes, after: storedCheckpoint)
        if let damage { throw DatabaseError(.corrupt, "its redo file \(damage)") }
        guard !writes.isEmpty else { return }
        let fits = try stage(replaying: writes) { task throws(DatabaseError) in _ = try stage([task]) }
        guard fits else { throw DatabaseError(.corrupt, "its redo file does not fit its log") }
        try saveAll()
    }

    /// Stops and returns false at the first write whose entries do not continue the log.
    func stage(replaying writes: [RaftWrite], by run: (JobTask) throws(DatabaseError) -> Void) throws(DatabaseError)
        -> Bool
    {
        for write in writes {
            let applied = log.state.applied.index
            let indexes = applied.next...(log.unapplied.last?.index ?? applied).next
            if let first = write.entries.first, !indexes.contains(first.index) { return false }
            try run(.write(write))
        }
        return true
    }
}

// MARK: - Entries

extension JobDatabase {
    private func apply(
        through index: LogIndex, _ admission: Admission, _ results: inout JobResults
    ) throws(DatabaseError) {
        while let entry = log.takeNext(through: index) {
            switch entry.content {
            case .none: break
            case .members: adoptState()
            case .command(let bytes): results.answers.append((entry.position, try apply(bytes, admission)))
            }
            try answerProbe(&results)
        }
    }

    private func apply(_ bytes: [UInt8], _ admission: Admission) throws(DatabaseError) -> JobAnswer {
        guard bytes.count >= 2, bytes[0] == JobEntry.format, bytes[1] <= JobEntry.kindMax else {
            throw DatabaseError(.tooNew, "a later release of Tribe wrote an entry of the log")
        }
        guard admission != .nothing else { return .refused(.storageFull) }

        if bytes[1] == JobTick.kind, let tick = try? JobTick(reading: bytes.span) {
            log.state.retention = tick.retention
            machine.defaultRetention = tick.retention
            let hasMore = try machine.advance(to: nextEntryTime(to: tick.time), leasesMayEnd: tick.leasesMayEnd)
            if let index = tick.retentionCursor { try machine.dropOld(from: index, at: machine.time) }
            return .changed(count: 0, hasMore: hasMore)
        }
        if bytes[1] == JobRewind.kind, let rewind = try? JobRewind(reading: bytes.span) {
            log.state.skippedTime -= machine.time.since(rewind.time)
            adoptState()
            try machine.rewind(rewind)
            return .changed(count: 0, hasMore: false)
        }
        if let machineVersion = JobEntry.machineVersion(upgradedBy: bytes) {
            try machine.upgradeMachine(to: machineVersion)
            return .changed(count: 0, hasMore: false)
        }

        // Every copy refuses an unreadable entry. If they stopped instead, one bad command would halt the partition.
        guard let entry = try? JobEntry(reading: bytes.span) else { return .refused(.conflict) }
        if admission == .noNewJobs, entry.command.addsJobs { return .refused(.storageFull) }
        return try machine.apply(entry.command, id: entry.id, at: nextEntryTime(to: entry.time))
    }

    /// The time of the next entry. It never goes back, though a new leader's clock may be behind (job rule: log time).
    private func nextEntryTime(to time: WallTime) -> WallTime {
        if time > machine.time + JobOutcomeTable.stepMax {
            log.state.skippedTime += time.since(machine.time) - JobOutcomeTable.stepMax
            adoptState()
        }
        return max(time, machine.time)
    }
}
