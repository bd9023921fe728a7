import TestSupport
import Testing

@testable import Replication

struct LostStreamTests {
    /// A copy that is voided in the middle of a comparison loses its stream in this way. An unchanged partition is
    /// compared once a minute.
    @Test func aCopyWithoutItsStreamBecomesWholeAgainWithoutWrites() throws {
        let network = try ReplicaNetwork.settled()
        network.nodes[1].replica.followed.noteBreak()
        #expect(network.run(atMost: 65_000) { network.nodes[1].replica.isWhole })
    }
}
