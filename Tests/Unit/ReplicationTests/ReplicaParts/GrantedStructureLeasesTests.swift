import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct GrantedStructureLeasesTests {
    @Test func aNewPrimaryWaitsForTheLongestLeaseOfItsPredecessorsButNotForItsOwn() {
        var leases = GrantedStructureLeases()
        leases.noteGrant(until: 900)
        leases.noteGrant(until: 800)
        #expect(leases.toOthersUntil == .zero)

        leases.notePrimaryChange()
        leases.noteGrant(until: 2_000)
        #expect(leases.toOthersUntil == 900)
    }
}
