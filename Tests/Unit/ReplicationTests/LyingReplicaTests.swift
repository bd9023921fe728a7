import Reactor
import Replication
import TestSupport
import Testing

/// A trap would end the process, and with it these tests.
struct LyingReplicaTests {
    @Test(.optimisedOnly, arguments: 0..<5 as Range<UInt64>) func noMessageOfReplicationEndsANode(_ seed: UInt64) {
        let network = ReplicaNetwork(nodes: 3, copies: 2, seed: seed) {
            $0.compareInterval = 500
            $0.settlingTime = 2_000
        }
        var damage = Damage(random: SeededRandom(seed: seed))
        network.lie = { message in
            guard Int.random(in: 0..<3, using: &damage.random) == 0 else { return message }
            // Whom a message is for was looked at before a replica gets it: kind and partition stay.
            let bytes = ReplicationCodec.encode(message)
            return damage.message(bytes, from: 3) { try ReplicationCodec.decode($0.span) } ?? message
        }
        for key in 0..<200 as Range<UInt64> {
            let index = Int(key % 3)
            if network.isAwake(network[index]) {
                network.clients.issue(.put(key), key: key % 8 << 60 | key, at: index, network)
            }
            network.run(for: 20)
        }
    }
}
