import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

/// One node with a lasting fault does not stop the database at the sound majority.
@Suite(.optimisedOnly) struct OneSickNodeTests {
    enum Fault: CaseIterable {
        case noLog, noLogAfterRestart, coldDuringDrain, longFramesInLost, longFramesOutLost, cutLink, departedClone
        case littleMemory, littleMemoryAfterRestart
    }

    private func settled(count: Int) throws -> SickNetwork {
        let network = SickNetwork(count: count)
        network.run(for: 6_000)
        try #require(network.storedAt.count == count)
        return network
    }

    private func overfill(_ network: SickNetwork, _ node: Int, percent: Int = 100) {
        let account = network.nodes[node].database.harness.table.account
        account.adjustNeverEvicted(account.budget / 100 * percent, entries: 0, unlogged: account.budget / 100 * percent)
    }

    private func conditions(_ network: SickNetwork, at node: Int) -> [ClusterCondition] {
        network.nodes[node].cluster.conditions.map(\.condition)
    }

    /// Expects one primary for five seconds, and a confirmed write at each of `nodes` in every two.
    private func expectService(_ network: SickNetwork, at nodes: [Int], isDurable: Bool = true) {
        let primary = network.primary(at: nodes[0])
        for _ in 0..<5 {
            network.run(for: 1_000)
            for node in nodes {
                #expect(network.primary(at: node) == primary)
                #expect(
                    (isDurable ? network.storedAt : network.cachedAt)[node, default: 0] + 2_000 > network.now,
                    "at \(node)")
            }
        }
    }

    @Test(arguments: Fault.allCases, 0..<3) func theSoundNodesServe(fault: Fault, sick: Int) throws {
        let network = try settled(count: 3)
        var served = (0..<3).filter { $0 != sick }
        switch fault {
        case .noLog: network.logless = [sick]
        case .noLogAfterRestart:
            network.logless = [sick]
            network.restart(sick)
        case .littleMemory: overfill(network, sick)
        case .littleMemoryAfterRestart:
            network.restart(sick)
            overfill(network, sick)
        case .coldDuringDrain:
            network.neverLoading = [sick]
            network.restart(sick)
            network.run(for: 5_000)
            network.drain(try #require(network.primary(at: served[0])))
        case .longFramesInLost: network.dropsLongFrames = { _, to in to == sick }
        case .longFramesOutLost: network.dropsLongFrames = { from, _ in from == sick }
        case .cutLink:
            network.cut = [sick, served[0]]
            served.append(sick)
        case .departedClone:
            let clone = network.start(sick)
            network.run(for: 10_000)
            for process in network.nodes {
                #expect(process.cluster.conditions.contains { $0.text.contains("claims the id n\(sick) ") })
            }
            network.kill(clone)
            served.append(sick)
        }
        network.run(for: 20_000)
        expectService(network, at: served)

        let unlinked = (0..<3).filter { conditions(network, at: $0).contains(.unlinked) }
        #expect(Set(unlinked) == network.cut)
        let report = network.nodes[sick].database.report
        if !network.logless.isEmpty { #expect(report.trouble == .noLog && !report.isDown) }
        if [.littleMemory, .littleMemoryAfterRestart].contains(fault) {
            #expect(report.trouble == .memoryShort && network.primary(at: sick) != sick)
        }
    }

    @Test func aMissingLinkIsNamedUntilItIsBack() throws {
        let network = try settled(count: 3)
        network.cut = [0, 2]
        network.run(for: 25_000)
        let text = try #require(network.nodes[0].cluster.conditions.first?.text)
        #expect(text == "n0 has no link to n2: 10.0.0.3:1 does not answer; a firewall may block the port")
        network.cut = []
        network.run(for: 8_000)
        #expect(conditions(network, at: 0).isEmpty)
    }

    @Test(arguments: 1...3) func withoutAnyLogTheCacheServesAndDrainsEnd(count: Int) throws {
        let network = try settled(count: count)
        let primary = try #require(network.primary(at: 0))
        network.logless = Set(0..<count)
        network.run(for: 10_000)
        expectService(network, at: Array(0..<count), isDurable: false)
        #expect(network.primary(at: 0) == primary)
        for _ in 0..<200 {
            network.run(for: 10)
            #expect(network.nodes[primary].database.report.isDown)
        }
        guard count > 1 else { return }

        network.drain(primary)
        network.run(for: 3_000)
        #expect(network.primary(at: 0) != primary)
        expectService(network, at: Array(0..<count), isDurable: false)
    }

    @Test func whenAllNodesAreFullTheRoleRestsAndADrainEnds() throws {
        let network = try settled(count: 3)
        let primary = try #require(network.primary(at: 0))
        for node in 0..<3 { overfill(network, node) }
        network.run(for: 85_000)
        let before = network.offerCount
        network.run(for: 60_000)
        #expect(network.offerCount - before == 4 && network.primary(at: 0) == primary)

        network.drain(primary)
        network.run(for: 3_000)
        #expect(network.primary(at: 0) != primary)
    }

    @Test(arguments: [(10, true), (70, false)])
    func aPrimaryThatFillsUpYieldsOnlyToANodeWithRoom(others: Int, yields: Bool) throws {
        let network = try settled(count: 3)
        let primary = try #require(network.primary(at: 0))
        for node in 0..<3 { overfill(network, node, percent: node == primary ? 74 : others) }
        network.run(for: 20_000)
        expectService(network, at: [0, 1, 2])
        #expect((network.primary(at: 0) != primary) == yields)
    }

    @Test func aNodeThatIsNearlyFullRelievesOneWithTooLittleMemory() throws {
        let network = try settled(count: 3)
        let primary = try #require(network.primary(at: 0))
        for node in 0..<3 { overfill(network, node, percent: node == primary ? 140 : 70) }
        network.run(for: 20_000)
        expectService(network, at: (0..<3).filter { $0 != primary })
        #expect(network.primary(at: 0) != primary)
    }

    /// Fills the database, and gives each node the budget of which it takes this percentage.
    private func fill(_ network: SickNetwork, percent: (_ node: Int) -> Int) throws {
        let database = network.nodes[try #require(network.primary(at: 0))].database
        for index in 1..<durableNames.count {
            try database.harness.putPlain(durableKey(index), Array(repeating: 1, count: 200_000))
        }
        database.commit {}
        network.run(for: 8_000)
        let bytes = database.harness.table.account.neverEvicted
        for process in network.nodes {
            process.database.harness.table.account.budget = bytes * 100 / percent(process.node)
        }
    }

    @Test(arguments: [74, 76, 200], 1...2) func theRoleComesToRestAtTheNodeWithRoom(percent: Int, step: Int) throws {
        let network = try settled(count: 3)
        let roomy = (try #require(network.primary(at: 0)) + step) % 3
        try fill(network) { $0 == roomy ? 40 : percent }
        network.run(for: 20_000)
        for _ in 0..<6 { expectService(network, at: [0, 1, 2]) }
        #expect(network.primary(at: 0) == roomy && network.nodes[roomy].database.report.loads == 1)

        for process in network.nodes where process.node != roomy {
            let report = process.database.report
            let isLoaded = process.database.harness.table.entries(of: testDatabase) > 0
            #expect(isLoaded == (percent < 77) && report.isStandby == isLoaded && !report.isCold)
        }
    }

    @Test func equalFullNodesKeepTheirPrimaryAndTheirStandbys() throws {
        let network = try settled(count: 3)
        let primary = try #require(network.primary(at: 0))
        try fill(network) { _ in 75 }
        network.run(for: 30_000)
        #expect(network.primary(at: 0) == primary && network.nodes.count { $0.database.report.isStandby } == 2)
    }

    @Test func aFullNodeRelievesALoglessPrimary() throws {
        let network = try settled(count: 3)
        let primary = try #require(network.primary(at: 0))
        for node in 0..<3 { overfill(network, node) }
        network.logless = [primary]
        network.run(for: 20_000)
        expectService(network, at: (0..<3).filter { $0 != primary })
    }

    @Test func aLogThatRefusesOnlyClaimsMovesNoRole() throws {
        let network = SickNetwork(count: 3)
        network.refusesClaims = true
        network.run(for: 4_000)
        let offerCount = network.offerCount
        network.run(for: 15_000)
        #expect(network.offerCount == offerCount && network.storedAt.isEmpty)

        network.refusesClaims = false
        network.run(for: 1_500)
        #expect(network.storedAt.count == 3)
    }

    @Test func offersToALoglessFirstOwnerBecomeRareUntilItRestarts() throws {
        let network = try settled(count: 3)
        let first = try #require(network.primary(at: 0))
        network.logless = [first]
        network.run(for: 85_000)
        let before = network.offerCount
        network.run(for: 60_000)
        #expect(network.offerCount - before == 2)

        network.logless = []
        network.restart(first)
        network.run(for: 5_000)
        #expect(network.primary(at: 0) == first)
    }
}
