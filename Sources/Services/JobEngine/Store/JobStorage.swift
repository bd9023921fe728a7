import Raft
import Reactor

/// What a `JobStore` does on its thread: it takes the tasks that wait, does them in one transaction, and syncs once for
/// all of them (Job rule 6).
///
/// A snapshot is the database file itself. While one is sent, changes stay in the write-ahead log, so the file stands
/// still. That takes no second connection, no copy on this disk, and no pause.
final class JobStorage: @unchecked Sendable {
    // Made on one thread and handed to another, which alone uses it then.

    enum Item: Sendable {
        case tasks([JobTask])
        case adopt(JobStoreSettings)
        /// The first one freezes the file.
        case readPart(transfer: UInt64, offset: UInt64)
        case thaw
        case close
    }

    enum Report: Sendable {
        /// Results that need not wait for the sync.
        case early(JobResults)
        case done(JobResults?, written: UInt64?, JobStoreStatistics)
        case part(SnapshotPart)
        /// The file is closed. Nothing follows.
        case ended(JobStoreFault?)
    }

    /// As the file was opened.
    let stored: RaftStored
    let status: JobCopyStatus

    /// Nil: in memory.
    private let file: JobFile?
    /// Nil: closed.
    private var copy: JobCopy?
    private var settings: JobStoreSettings
    private var frozen: (state: JobLogState, bytes: Int)?
    private var statistics = JobStoreStatistics()

    /// Of the write-ahead log, before it is written into the database. A longer log writes pages that change often
    /// fewer times, and takes longer to write.
    static let logBytesMax = 16 << 20

    init(_ opening: JobOpening, _ settings: JobStoreSettings) throws(JobStoreFault) {
        (file, self.settings) = (opening.file, settings)
        do throws(JobStoreFault) {
            let copy = try opening.open(settings)
            (stored, status) = try JobStoreFault.catching { (try copy.stored(), try copy.status()) }
            self.copy = copy
        } catch {
            throw opening.file?.setAsideIfDamaged(error) ?? error
        }
    }

    func work(_ items: [Item], send: (Report) -> Void) {
        guard copy != nil else { return }
        var fault: JobStoreFault?
        do throws(DatabaseFault) {
            try run(items, send)
            guard case .close = items.last else { return }
            // After an orderly end the next opening finds no write-ahead log to speak of.
            try copy?.commit()
            if file != nil { try? copy?.database.checkpoint(emptiesLog: true) }
        } catch {
            fault = .database(error)
        }
        // After a fault SQLite writes nothing more to the file, and no checkpoint (Job rule 16).
        copy = nil
        send(.ended(fault.map { file?.setAsideIfDamaged($0) ?? $0 }))
    }

    private func run(_ items: [Item], _ send: (Report) -> Void) throws(DatabaseFault) {
        guard let copy else { return }
        var tasks: [JobTask] = []
        for case .tasks(let more) in items { tasks += more }
        for case .adopt(let settings) in items {
            self.settings = settings
            try copy.database.adopt(settings.database(isInMemory: file == nil))
        }
        if !tasks.isEmpty { try transact(tasks, copy, send) }
        for item in items {
            switch item {
            case .readPart(let transfer, let offset): send(.part(try part(transfer, at: offset, copy)))
            case .thaw: frozen = nil
            case .tasks, .adopt, .close: break
            }
        }
    }
}

// MARK: - Transactions

extension JobStorage {
    private func transact(_ tasks: [JobTask], _ copy: JobCopy, _ send: (Report) -> Void) throws(DatabaseFault) {
        let results: JobResults
        var isSent = false
        if copy.isAlone(with: tasks) {
            results = try transactAlone(tasks, copy)
        } else {
            results = try copy.stage(tasks)
            isSent = !results.awaitsCommit
            if isSent { send(.early(results)) }
            guard results.needsCommit else { return }
            try copy.commit()
            statistics.shortage = try shortage(copy)
        }
        if copy.machine.isChanged { statistics.commits += 1 }
        if tasks.contains(where: { if case .tidy = $0 { true } else { false } }) {
            statistics.fileBytes = try copy.database.fileBytes + copy.database.logBytes
        }
        send(.done(isSent ? nil : results, written: results.write, statistics))
        if copy.machine.isChanged { try checkpointIfLong(copy) }
    }

    /// On a full disk settling goes on, as it makes room; failing that, reading does (Job rule 15).
    private func transactAlone(_ tasks: [JobTask], _ copy: JobCopy) throws(DatabaseFault) -> JobResults {
        let before = copy.log.state
        statistics.shortage = try shortage(copy)
        var admission: JobCopy.Admission = statistics.shortage == nil ? .all : .noNewJobs
        while true {
            do throws(DatabaseFault) {
                let results = try copy.stage(tasks, admitting: admission)
                try copy.commit()
                return results
            } catch {
                guard error.kind == .full, admission != .nothing else { throw error }
                try copy.undo(to: before)
                admission = admission == .all ? .noNewJobs : .nothing
                statistics.shortage = statistics.shortage ?? "there is no room for more jobs"
            }
        }
    }

    /// Free pages of the file count as free disk, as files do not shrink (Job rule 15).
    private func shortage(_ copy: JobCopy) throws(DatabaseFault) -> String? {
        guard let file, let free = DiskSpace.free(at: file.path), free < settings.diskReserve,
            try free + copy.database.fileBytes - copy.database.usedBytes < settings.diskReserve
        else { return nil }
        return "the disk has less than \(ByteSize.render(settings.diskReserve)) free (jobs.diskReserve)"
    }

    private func checkpointIfLong(_ copy: JobCopy) throws(DatabaseFault) {
        guard file != nil, frozen == nil, copy.database.logBytes > Self.logBytesMax else { return }
        do throws(DatabaseFault) {
            try copy.database.checkpoint()
        } catch {
            // Without room the log stays as it is, and grows; what is in it is safe.
            guard error.kind == .full else { throw error }
        }
    }
}

// MARK: - Snapshots

extension JobStorage {
    private func part(_ transfer: UInt64, at offset: UInt64, _ copy: JobCopy) throws(DatabaseFault) -> SnapshotPart {
        let (state, bytes) = if let frozen { frozen } else { try freeze(copy) }
        frozen = (state, bytes)
        var part = SnapshotPart()
        (part.transfer, part.offset) = (transfer, offset)
        (part.last, part.members) = (state.applied, state.members.members)
        part.bytes = try copy.database.readFile(at: Int(offset), min(bytes - Int(offset), SnapshotPart.bytesMax))
        part.isLast = Int(offset) + part.bytes.count == bytes
        return part
    }

    private func freeze(_ copy: JobCopy) throws(DatabaseFault) -> (state: JobLogState, bytes: Int) {
        try copy.commit()
        try copy.database.checkpoint()
        return (copy.log.state, try copy.database.fileBytes)
    }
}
