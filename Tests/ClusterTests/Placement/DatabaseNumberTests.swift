import Cluster
import Testing

struct DatabaseNumberTests {
    /// Keys, snapshots and backups hold the stored numbers, so they must never change.
    @Test func numbersSelectTheDatabasesThatReleasesStoredThemIn() {
        let withDisk = DatabaseNumber.all.map { DatabaseID($0, hasDurableDatabases: true).index }
        let withoutDisk = DatabaseNumber.all.map { DatabaseID($0, hasDurableDatabases: false).index }
        #expect(withDisk == [24, 1, 2, 3, 4, 5, 6, 7, 16, 17, 18, 19, 20, 21, 22, 23])
        #expect(withoutDisk == Array(0...15))
    }

    @Test(arguments: [false, true]) func aDatabaseIsShownByTheNumberThatSelectsIt(hasDurableDatabases: Bool) {
        let shown = DatabaseNumber.all.map { DatabaseID($0, hasDurableDatabases: hasDurableDatabases).shown }
        #expect(shown == DatabaseNumber.all)
    }

    @Test(arguments: [-1, 16, 24, 256, Int64.max]) func otherNumbersNameNoDatabase(number: Int64) {
        #expect(DatabaseNumber(exactly: number) == nil)
    }
}
