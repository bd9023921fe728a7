package import Cluster
import DequeModule
import Raft
import Reactor

/// Makes a new file of the rows that can still be read in a damaged one (job rule: damaged files), and names the rest.
/// Indexes and counts are rebuilt, and `JobDamage` finds the result sound. A job whose payload is lost stays, and is
/// dead once its turn comes. Blocking.
package struct JobSalvage: Sendable {
    package let partition: JobPartitionID
    package internal(set) var jobs = 0
    /// Jobs that are gone, or have lost their payloads.
    package internal(set) var lost = 0
    /// Those of them that the queues had counted, and that are gone.
    package internal(set) var goneCount = 0
    /// The latest changes, which were only in the log or the redo log, could not all be applied. `lost` omits them.
    package private(set) var lacksLatest = false

    let partitionCount: Int
    /// The contents that failed their checksums, and were removed.
    var damage = JobDamage()
    /// The tables of which rows were left out.
    var partialTables: Set<String> = []
    var pausedQueues: [String] = []
    var rescueQueues: [String] = []
    /// The jobs that are gone, as far as their ids could be read.
    var goneJobs: [JobID] = []

    private static let namedJobsMax = 200

    /// Salvages the newest damaged file, which stays as it is.
    package init(_ file: JobFile, _ partition: JobPartitionID, of partitionCount: Int) throws(JobStoreError) {
        self.partition = partition
        self.partitionCount = partitionCount
        guard let damaged = file.damaged.map(JobFile.init(path:)) else { throw .missing }
        file.finishSettingAside(as: damaged)
        try Self.replace(file) { new in
            try damaged.checkLength()
            lacksLatest = try damaged.hasLostWAL() || damaged.scanWAL()?.isDamaged == true
            let old = try Self.openDamaged(damaged)
            try rebuild(new, from: old)

            let redoLog = (try? damaged.readRedoLog()) ?? []
            do {
                try replay(redoLog, from: old, to: new)
            } catch {
                if new.isInTransaction { try new.execute("ROLLBACK") }
                lacksLatest = true
            }
        }
    }

    /// Replaces a file from a backup. Its log is not replayed: the backup ends at the last entry that was applied.
    init(rebuilding file: JobFile, _ partition: JobPartitionID, of partitionCount: Int) throws(JobStoreError) {
        self.partition = partition
        self.partitionCount = partitionCount
        try Self.replace(file) { try rebuild($0, from: try Self.openDamaged(file)) }
    }

    /// The numbers of durable databases that are empty now.
    package var lostDatabases: [UInt8] { damage.databases }

    /// Lines for the operator.
    package var notes: [String] {
        partialTables.sorted().map { "job partition \(partition.rawValue): the table \($0) was read only in part" }
            + pausedQueues.map {
                "the queue \($0) is paused, since it may have lost its rules or overrides: check them, and resume it"
            }
            + rescueQueues.map { "a queue has lost its name: its jobs are now in \($0)" }
            + name(goneJobs, as: "are gone") + name(damage.payloads + damage.steps, as: "will die without running")
    }

    private func name(_ jobs: [JobID], as fate: String) -> [String] {
        guard !jobs.isEmpty else { return [] }
        let more = jobs.count > Self.namedJobsMax ? ", and \(jobs.count - Self.namedJobsMax) more" : ""
        let names = jobs.prefix(Self.namedJobsMax).map { "\($0)" }.joined(separator: " ")
        return ["job partition \(partition.rawValue): these jobs \(fate): \(names)\(more)"]
    }

    /// Phrases for the losses that `damage` does not list.
    package var omissions: [String] {
        (goneCount > 0 ? ["\(goneCount) unreadable jobs"] : [])
            + partialTables.sorted().map { "rows of the table \($0)" }
    }

    private static func openDamaged(_ file: JobFile) throws(DatabaseError) -> Database {
        var settings = Database.Settings()
        settings.mendsFlippedBits = true
        return try Database(file.path, settings)
    }

    private static func replace(_ file: JobFile, filling fill: (Database) throws -> Void) throws(JobStoreError) {
        file.incoming.remove()
        defer { file.incoming.remove() }
        try JobStoreError.catching {
            try file.incoming.prepare()
            let new = try Database(file.incoming.path)
            try fill(new)
            try new.checkpointWAL(emptiesWAL: true)
        }
        try JobStoreError.catching { try file.replace(with: file.incoming) }
    }

    /// Applies the entries and the redo log's writes that the damaged file had not applied, as far as they follow
    /// without a gap.
    private mutating func replay(_ redoLog: [UInt8], from old: Database, to new: Database)
        throws
    {
        let state = try JobLogState(in: old)
        let checkpoint = try RedoCheckpoint.stored(in: old)
        try new.execute("BEGIN IMMEDIATE")
        try SalvagedRows("vote", key: "id", from: old, to: new).copy(1, 1)
        try SalvagedRows("entries", key: "number", from: old, to: new).copy(
            Int(clamping: state.applied.index.next.rawValue))
        let copy = try JobDatabase(new, partition)

        let count = { copy.machine.queues.rows.flatMap(\.counts).reduce(0, +) }
        let before = count()
        let found = checkpoint.map { RedoCodec.writes(in: redoLog, of: RedoLimits().redoLogBytes, after: $0) }
        let fits = try copy.stage(replaying: found?.writes ?? []) { task throws(DatabaseError) in try run(task, copy) }
        if !fits || found?.damage != nil { lacksLatest = true }
        if let last = copy.log.unapplied.last { try run(.apply(last.index), copy) }

        try copy.log.clear()
        copy.log.state.logID = 0
        try copy.saveAll()
        jobs = max(0, jobs + count() - before)
    }

    /// Tokens count changes, so a lost row shifts those of all later leases. Their workers' reports are then refused,
    /// although they were acknowledged, and a job whose step is among them must not run again.
    private mutating func run(_ task: JobTask, _ copy: JobDatabase) throws(DatabaseError) {
        // `Array(_:)` of an empty deque writes to the shared empty array, which is a data race.
        var entries = copy.log.unapplied.map(\.self)
        if case .write(let write) = task { entries += write.entries }
        for (position, answer) in try copy.stage([task]).answers where lost > 0 || !lostDatabases.isEmpty {
            guard case .settled(let outcomes) = answer, outcomes.contains(.leaseLost) else { continue }
            lacksLatest = true
            let bytes = entries.last { $0.position == position }?.content.bytes ?? []
            guard case .step(let step) = (try? JobEntry(reading: bytes.span))?.command, case .save = step.action
            else { continue }
            try copy.machine.tables.markPayloadLost(of: step.id)
        }
    }
}
