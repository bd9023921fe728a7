import Cluster
import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// Cache rules: terms, elections, hidden entries, majority lease, minorities. n0 and n1 are the roster owners, n0 the
/// first. Key 1 has the value 1.
struct TermTests {
    private func written(nodes: Int = 3, copies: Int = 2) throws -> ReplicaNetwork {
        let network = try ReplicaNetwork.settled(nodes: nodes, copies: copies)
        _ = try network.write(.put(1))
        network.run(for: 600)
        #expect(try read(network) == 1)
        return network
    }

    private func isOpen(_ node: ReplicaNetwork.Node, _ network: ReplicaNetwork) -> Bool {
        network.isAwake(node) && node.replica.isServing && node.replica.cacheGrant.access == .open
    }

    /// What the primary shows, among the nodes from `first` on.
    private func read(_ network: ReplicaNetwork, from first: Int = 0) throws -> UInt64? {
        func primary() -> ReplicaNetwork.Node? { network.nodes[first...].first { isOpen($0, network) } }
        _ = network.run(atMost: 10_000) { primary() != nil }
        let node = try #require(primary())
        return node.store.version(of: 1) ?? .zero > node.replica.cacheGrant.hiddenThrough ?? .zero
            ? node.store.value(1) : nil
    }

    private func stop(_ index: Int, _ network: ReplicaNetwork) -> Kept {
        (network[index].isLeaving, network[index].isStopping) = (true, true)
        network.run(for: 1_500)
        defer { network.kill(index) }
        return Kept(store: network[index].store, savedState: network[index].replica.savedState)
    }

    /// Leaves the only complete copy on n0, and the old value on n1.
    private func removeTheCopy(_ network: ReplicaNetwork) throws {
        network.loses = { message, _ in
            switch message.body {
            case .replicate, .compare: true
            default: false
            }
        }
        _ = try network.write(.put(2))
        #expect(network[1].store.value(1) == 1)
    }

    @Test func theSuccessorOfAKilledPrimaryServesAtOnce() throws {
        let network = try written()
        network.kill(0)
        #expect(network.run(atMost: 30) { isOpen(network[1], network) })
        #expect(try read(network) == 1)
    }

    @Test func aNodeThatIsCutOffTakesOverButRefusesRequests() throws {
        let network = try written()
        for other in [0, 2] { network.cut(1, other) }
        network.run(for: 5_000) { #expect(!isOpen(network[1], network)) }
        #expect(network[1].replica.isServing && network[1].replica.cacheGrant.access == .noMajority)
    }

    @Test func aRemovedCopyIsClearedOnceThePrimaryHasCrashed() throws {
        let network = try written()
        try removeTheCopy(network)
        network.kill(0)
        network.loses = { _, _ in false }
        #expect(try read(network) == nil)
        network.run(for: 500)
        #expect(
            network.nodes[1...].allSatisfy { $0.store.value(1) == nil && $0.replica.cacheGrant.hiddenThrough == nil })
    }

    @Test(arguments: [false, true]) func aRemovedCopyIsHiddenUntilThePrimaryIsBack(isLate: Bool) throws {
        let network = try written()
        network.run(for: 10)
        try removeTheCopy(network)
        network.pause(0, for: isLate ? 66_000 : 6_000)
        network.loses = { _, _ in false }
        #expect(try read(network) == nil && network[1].store.value(1) == 1)
        #expect(network[1].replica.mayLackEntries)
        network.run(for: isLate ? 70_000 : 10_000)
        #expect(try read(network) == (isLate ? nil : 2))
    }

    @Test func aWriteIsAnsweredOnlyOnceAMajorityKnowsOfTheRemoval() throws {
        let network = try written()
        network.loses = { _, _ in true }
        let id = network.clients.issue(.put(2), key: 1, at: 0, network)
        network.run(for: 900)
        #expect(network[0].replica.record?.complete.count == 1 && network.clients.result(of: id) == nil)
    }

    @Test func aNodeThatHasCrashedConfirmsNoConfiguration() throws {
        let network = try written(copies: 3)
        for other in [0, 1] { network.cut(2, other) }
        _ = try network.write(.put(2))
        for index in [0, 1] { network.kill(index) }
        network.heal()
        network.start(1)
        #expect(try read(network) == nil)
    }

    @Test func aMajorityOnEmptyDisksTakesNoOldValueFromTheThird() throws {
        let network = try written(copies: 3)
        let kept = stop(2, network)
        _ = try network.write(.put(2))
        for index in [0, 1] { network.kill(index) }
        // They learn only from the third that the cluster has finished its upgrade.
        network.termRules = .off
        for index in [0, 1] { network.start(index) }
        network.run(for: 3_000)
        network.termRules = .on
        network.run(for: 100)
        network.settings.isAfterCleanStop = true
        network.start(2, from: kept)
        network.run(for: 8_000)
        #expect(try read(network) == nil)
    }

    @Test(arguments: [2, 3]) func nodesThatStopInTurnKeepTheLastValue(count: Int) throws {
        let network = try written(nodes: count)
        var kept = [stop(0, network)]
        _ = try network.write(.put(2), at: 1)
        for index in 1..<count { kept.append(stop(index, network)) }
        network.settings.isAfterCleanStop = true
        for index in [0] + Array(2..<count) { network.start(index, from: kept[index]) }
        #expect(try read(network) != 1)
        network.start(1, from: kept[1])
        network.run(for: 3_000)
        #expect(try read(network) == 2)
    }

    @Test func ofTwoNodesASnapshotIsClearedIfTheOtherWentOnAndCrashed() throws {
        let network = try written(nodes: 2)
        let kept = stop(0, network)
        _ = try network.write(.put(2), at: 1)
        network.kill(1)
        network.start(1)
        #expect(try read(network) == nil)
        network.start(0, from: kept)
        network.run(for: 3_000) { #expect(!isOpen(network[0], network) || network[0].store.value(1) == nil) }
        #expect(network.nodes.allSatisfy { $0.store.value(1) == nil })
    }

    @Test func ofTwoNodesOneThatCrashesDuringACutClearsNothingOfTheOther() throws {
        let network = try written(nodes: 2)
        network.cut(0, 1)
        network.kill(1)
        network.start(1)
        #expect(try read(network, from: 1) == nil && !network[1].replica.mayLackEntries)
        network.heal()
        network.run(for: 3_000)
        #expect(try read(network) == 1)
    }

    @Test func theLastOfThreeServesAgainOnceTheOthersAreRemoved() throws {
        let network = try written()
        for index in [0, 2] { network.kill(index) }
        network.run(for: 2_000)
        #expect(network[1].replica.cacheGrant.access == .noMajority)
        for index in [0, 2] { network.remove(index) }
        network.run(for: 200)
        #expect(try read(network) == nil && network[1].replica.cacheGrant == CacheGrant())
    }
}
