import Reactor

/// The contents of a job file that fail their checksums. Snapshots, backups and restores are all checked here, so that
/// damage does not spread from one disk to others.
package struct JobDamage: Sendable, CustomStringConvertible {
    /// Unfinished jobs, apart from those whose payloads are already marked as lost.
    package private(set) var payloads: [JobID] = []
    /// The numbers of durable databases.
    package private(set) var databases: [UInt8] = []

    private static let namedJobsMax = 10

    package init() {}

    /// Reads the whole file, and throws if the structure of its pages is damaged. Blocking.
    init(in database: Database) throws(DatabaseFault) {
        try database.verify()
        payloads = try JobTables(database).damagedPayloads(in: database)
        databases = try GroupTables(database)?.damagedGroups() ?? []
    }

    package var isEmpty: Bool { payloads.isEmpty && databases.isEmpty }

    package var description: String {
        var parts = databases.sorted().map { "database \($0)" }
        parts += payloads.prefix(Self.namedJobsMax).map { "the payload of job \($0)" }
        if payloads.count > Self.namedJobsMax { parts.append("\(payloads.count - Self.namedJobsMax) more payloads") }
        return parts.joined(separator: ", ")
    }

    package mutating func add(_ other: JobDamage) {
        payloads += other.payloads
        databases += other.databases
    }

    /// Marks the payloads as lost and empties the databases, within the caller's transaction.
    func remove(from database: Database) throws(DatabaseFault) {
        let tables = try JobTables(database)
        for id in payloads { try tables.markPayloadLost(of: id) }
        try GroupTables(database)?.empty(databases)
    }
}
