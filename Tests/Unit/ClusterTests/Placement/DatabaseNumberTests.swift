import Cluster
import Testing

struct DatabaseNumberTests {
    private func selected(hasOldNumbers: Bool) -> [DatabaseID] {
        DatabaseNumber.all.map { DatabaseID($0, hasOldNumbers: hasOldNumbers) }
    }

    /// Keys, snapshots and backups hold the stored numbers, so they must never change.
    @Test func numbersSelectTheDatabasesThatReleasesStoredThemIn() {
        let fromEight = Array(16...23) + Array(1...7)
        #expect(selected(hasOldNumbers: true).map(\.index) == [24] + Array(1...7) + fromEight)
        #expect(selected(hasOldNumbers: false).map(\.index) == Array(24...31) + fromEight)
    }

    @Test func aDatabaseIsShownByTheNumberThatSelectsIt() {
        #expect(selected(hasOldNumbers: false).map(\.shown) == DatabaseNumber.all)
        #expect(selected(hasOldNumbers: true).map(\.oldNumber.index) == Array(0...15) + Array(1...7))
    }

    @Test func databasesZeroToEightShareTheirHomeButNoPartition() {
        let partitions = DatabaseID.allDurable.compactMap(\.partition)
        #expect(partitions.map(\.home.rawValue) == Array(repeating: 8, count: 8) + Array(8...15))
        #expect(partitions.map { Int($0.rawValue) }.sorted() == Array(PartitionID.durable))
    }

    @Test(arguments: [-1, 23, 24, 256, Int64.max]) func otherNumbersNameNoDatabase(number: Int64) {
        #expect(DatabaseNumber(exactly: number) == nil)
    }
}
