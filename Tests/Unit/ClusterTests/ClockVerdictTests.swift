import Cluster
import Testing

/// For clusters in which clocks have these errors, in seconds (cache rule: clock skew).
struct ClockVerdictTests {
    @Test(
        arguments: [
            ([0, 0, 0], []),
            ([0, 3_600, 0], [1]),
            ([0, 0, -3_600], [2]),
            ([0, 1, 2], [0, 2]),
            ([0, 3_600], [1]),
            ([0, 0, 3_600, 3_600], [2, 3]),
            ([0, 0, 0, -5, 5], [3, 4]),
            ([0], []),
        ] as [([Int], [Int])])
    func aClockThatDisagreesWithTheMajorityIsAstray(errors: [Int], astray: [Int]) {
        let nodes = errors.indices.map { NodeID("n\($0)")! }
        var ahead: [NodeID: [NodeID]] = [:]
        for (node, error) in zip(nodes, errors) {
            ahead[node] = zip(nodes, errors).filter { $0.1 > error }.map(\.0)
        }
        #expect(ClockVerdict.skewedNodes(among: nodes, ahead: ahead) == astray.map { nodes[$0] })
    }
}
