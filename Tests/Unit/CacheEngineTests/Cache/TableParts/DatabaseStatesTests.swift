import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

struct DatabaseStatesTests {
    private var databases = DatabaseStates()

    private static let (first, eighth) = (DatabaseID(stored: 1)!, DatabaseID(stored: 8)!)
    private static let (old, new) = (Version(time: 5, node: 1), Version(time: 9, node: 1))

    @Test mutating func aFlushOfAllSparesDurableDatabasesAndUndoesNoLaterFlush() {
        databases.noteFlush(of: Self.first, before: Self.new)
        databases.noteFlush(of: nil, before: Self.old)
        let times = [Self.first, Self.eighth, Self.eighth.durable].map { databases[$0].clearedAt }
        #expect(times == [Self.new, Self.old, .zero] && databases.latestClear == Self.new)
    }

    @Test mutating func aDurableDatabaseHasItsOwnCountsAndRefusals() {
        databases.noteChange(in: Self.eighth.durable, entries: 2, expiring: 1)
        databases.noteReplaced(Self.eighth)
        #expect(databases[Self.eighth].entries == 0 && databases[Self.eighth].refusesGrowth)
        #expect(databases[Self.eighth.durable].entries == 2 && !databases[Self.eighth.durable].refusesGrowth)
    }
}
