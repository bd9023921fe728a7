import Reactor

/// The contents of a job file that fail their checksums. Snapshots, backups and restores are all checked here, so that
/// damage does not spread from one disk to others.
package struct JobDamage: Sendable, CustomStringConvertible {
    /// Unfinished jobs, apart from those whose payloads are already marked as lost.
    package private(set) var payloads: [JobID] = []
    /// Other jobs, one of whose steps is damaged or missing.
    package private(set) var steps: [JobID] = []
    /// The numbers of durable databases.
    package private(set) var databases: [UInt8] = []

    private static let namedJobsMax = 10

    package init() {}

    /// Reads the whole file, and throws if the structure of its pages is damaged. Blocking.
    init(in database: Database) throws(DatabaseFault) {
        try database.verify()
        payloads = try JobTables(database).damagedPayloads(in: database)
        if let table = try StepTable(database), table.isRaised {
            steps = Set(try table.damagedJobs()).subtracting(payloads).sorted()
        }
        databases = try DurableTables(database)?.damagedGroups() ?? []
    }

    package var isEmpty: Bool { payloads.isEmpty && steps.isEmpty && databases.isEmpty }

    package var description: String {
        var parts = databases.sorted().map { "database \($0)" }
        for (part, ids) in [("the payload", payloads), ("a step", steps)] {
            parts += ids.prefix(Self.namedJobsMax).map { "\(part) of job \($0)" }
            if ids.count > Self.namedJobsMax { parts.append("\(part) of \(ids.count - Self.namedJobsMax) more jobs") }
        }
        return parts.joined(separator: ", ")
    }

    package mutating func add(_ other: JobDamage) {
        payloads += other.payloads
        steps += other.steps
        databases += other.databases
    }

    /// Marks the jobs' payloads as lost and empties the databases, within the caller's transaction.
    func remove(from database: Database) throws(DatabaseFault) {
        let tables = try JobTables(database)
        for id in payloads + steps { try tables.markPayloadLost(of: id) }
        try DurableTables(database)?.empty(databases)
    }
}
