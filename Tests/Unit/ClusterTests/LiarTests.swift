import Cluster
import TestSupport
import Testing

/// No input from a peer may cause a trap. A trap would end the process, and with it these tests.
struct LiarTests {
    @Test(.optimisedOnly, arguments: 0..<5 as Range<UInt64>) func noFrameEndsANode(_ seed: UInt64) {
        let network = CoreNetwork(seed: seed)
        let nodes = (1...4).map { number in
            RosterNode(
                id: CoreNetwork.id("n\(number)"), host: "10.0.0.\(number)", peer: 7_400, http: 8_080, resp: 6_380)
        }
        let roster = Roster(cluster: "test", generation: 1, nodes: nodes, replicas: 2)
        for node in nodes { network.start(node.id.text, roster) }
        network.run(for: 1_000)
        var damage = Damage(random: SeededRandom(seed: seed))
        network.lie = { frame in
            guard Int.random(in: 0..<4, using: &damage.random) == 0 else { return frame }
            let payload = damage.message(frame.payload) { bytes in
                if frame.type == .membership { _ = try MembershipCodec.decode(bytes.span) }
                return bytes
            }
            let isMarkedWrong = Int.random(in: 0..<8, using: &damage.random) == 0
            return Frame(
                type: frame.type, flags: isMarkedWrong ? UInt8.random(in: 0...255, using: &damage.random) : frame.flags,
                stream: isMarkedWrong ? UInt32.random(in: 0...3, using: &damage.random) : frame.stream,
                payload: payload ?? frame.payload)
        }
        network.run(for: 5_000)
    }
}
