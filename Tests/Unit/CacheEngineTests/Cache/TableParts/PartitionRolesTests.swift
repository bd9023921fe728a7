import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

struct PartitionRolesTests {
    private var roles = PartitionRoles(cachePartitions: 4)

    @Test mutating func aPartitionsEntriesAreForeignWhileAnotherNodeLeadsIt() {
        roles.noteRoleChange(isPrimary: false, entries: 10, isDurable: false)
        roles.noteForeignEntries(2)
        #expect(roles.foreignCount == 12)
        roles.noteRoleChange(isPrimary: true, entries: 12, isDurable: false)
        #expect(roles.foreignCount == 0)
    }

    @Test mutating func aNodeIsEmptierOnlyIfItsPartitionsHaveClearlyFewerEntries() {
        roles.noteRoleChange(isPrimary: false, entries: 100, isDurable: false)
        #expect(!roles.isEmptierThanCopies(evictableCount: 100), "it has no complete copy to compare with")
        roles.noteFollowed(1)
        #expect([284, 285].map { roles.isEmptierThanCopies(evictableCount: 100 + $0) } == [true, false])
    }

    @Test mutating func anOverfullPartitionIsReportedOnce() {
        for localPartition in [3, 1, 3, 2] { roles.noteOverfull(localPartition) }
        let wasOverfull = [roles.takeOverfull(2), roles.takeOverfull(2)]
        let rest = [roles.takeAllOverfull(), roles.takeAllOverfull()]
        #expect(wasOverfull == [true, false] && rest == [[1, 3], []])
    }
}
