import Cluster
import Reactor
import Testing

@testable import JobEngine

struct JobFileUpgradeTests {
    private static let partition = JobPartitionID(rawValue: 0)

    /// A file as the release of that version left it.
    private func file(version: Int, hasCheckpoint: Bool = false) throws -> Database {
        let database = try Database(nil)
        for step in JobSchema.migrations.prefix(version) { try database.execute(step) }
        try database.execute(
            """
            INSERT INTO meta VALUES (1, 0, 0, 0, 0); PRAGMA application_id = \(0x5472_6962);
            PRAGMA user_version = \(version + (hasCheckpoint ? 100 : 0));
            """)
        return database
    }

    @Test(arguments: 2...10, [false, true]) func aFileKeepsItsRulesAndItsCheckpoint(version: Int, hasCheckpoint: Bool)
        throws
    {
        let database = try file(version: version, hasCheckpoint: hasCheckpoint)
        let offset = hasCheckpoint ? 100 : 0
        for _ in 0..<2 {
            let machine = try JobMachine(database, Self.partition)
            #expect(machine.machineVersion.rawValue == version)
            #expect(try database.number(of: "user_version") == version + (version < 9 ? 50 : 0) + offset)
        }

        try JobMachine(database, Self.partition).upgradeMachine(to: .families)
        #expect(try database.number(of: "user_version") == max(version, 9) + offset)
        try JobSchema.checkDefinitions(in: database, version: max(version, 9))
    }

    @Test func aNewFileBeginsAtVersion9() throws {
        let machine = try JobMachine(try Database(nil), Self.partition)
        #expect(try machine.database.number(of: "user_version") == 9)
    }

    @Test func openingChangesNoRow() throws {
        let database = try file(version: 6)
        try database.execute(
            "INSERT INTO limits VALUES (0, 'k', x'', x'', NULL); INSERT INTO keyed VALUES (1, 0, 'k', 2, 0);")
        let wakes = { try database.prepare("SELECT count(wake) FROM limits").first { $0.int(0) } }
        let machine = try JobMachine(database, Self.partition)
        #expect(try wakes() == 0)
        try machine.upgradeMachine(to: .strictTurns)
        #expect(try wakes() == 1)
    }

    @Test func aSalvageCopiesStepsThatLackTheLaterColumns() throws {
        let old = try file(version: 5)
        try old.execute("INSERT INTO steps VALUES (1, 0, 'charge', 1, 0, 1, NULL, x'37')")
        let new = try JobMachine(try file(version: 5), Self.partition)
        #expect(try SalvagedRows.copy("steps", key: "job", from: old, to: new.database))
        #expect(try new.steps.all(of: JobID(rawValue: 1)).map(\.step.name) == ["charge"])
        // Both replay by the rules of version 5, although only one has the later tables.
        #expect(try [old, new.database].map(JobSchema.evidentMachineVersion) == [.steps, .steps])
    }

    @Test func aFileOfAnotherPartitionIsLeftAsItIs() throws {
        let database = try file(version: 3)
        #expect(throws: JobStoreError.foreign) { try JobMachine(database, JobPartitionID(rawValue: 1)) }
        #expect(try database.number(of: "user_version") == 3)
    }

    @Test func aNewLogBeginsWithRulesThatThePreviousReleaseOpens() throws {
        let copy = try JobDatabase(try file(version: 3), Self.partition)
        try copy.found(1, as: TestJobStore.opening(nil, .found).own)
        #expect(try copy.database.number(of: "user_version") == 9)
    }
}
