import Cluster
import Testing

struct DatabaseNumberTests {
    private let selected = DatabaseNumber.all.map(\.database)

    /// Keys, snapshots and backups hold the stored numbers, so they must never change.
    @Test func numbersSelectTheDatabasesThatReleasesStoredThemIn() {
        #expect(selected.map(\.index) == Array(24...31) + Array(16...23) + Array(1...7))
    }

    @Test func aDatabaseIsShownByTheNumberThatSelectsIt() {
        #expect(selected.map(\.shown) == DatabaseNumber.all)
        #expect(selected.map(\.oldNumber.index) == Array(0...15) + Array(1...7))
        #expect(DatabaseID.allStored.filter { !$0.isSelectable }.map(\.index) == [0] + Array(8...15))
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
