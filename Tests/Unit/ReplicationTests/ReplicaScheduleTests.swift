import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// Random faults and writes from a seed that a failure prints; then healing, and what must hold.
struct ReplicaScheduleTests {
    static let seeds = Seeds.upTo(60)

    /// Old data has no terms until it has moved. It holds queues, so nothing may clear it.
    @Test(.optimisedOnly, arguments: Self.seeds, [TermRules.on, .off])
    func nothingAcknowledgedIsLost(_ seed: UInt64, termRules: TermRules) {
        let network = ReplicaSchedule(seed: seed, withSplits: seed % 3 == 0).run { $0.termRules = termRules }
        #expect(termRules == .on || network.clears.isEmpty)
    }

    /// Any write reveals a broken stream. Most partitions of a small cluster get none.
    @Test(.optimisedOnly, arguments: Self.seeds) func anIdlePartitionSettles(_ seed: UInt64) throws {
        try ReplicaSchedule(seed: seed, withSplits: seed % 3 == 0).runIdle()
    }
}

struct ReplicaSchedule {
    let seed: UInt64
    let withSplits: Bool

    @discardableResult
    func run(_ prepare: (ReplicaNetwork) -> Void = { _ in }) -> ReplicaNetwork {
        var random = SeededRandom(seed: seed ^ 0x5eed)
        let count = Int.random(in: 3...5, using: &random)
        let network = ReplicaNetwork(nodes: count, copies: Int.random(in: 2...3, using: &random), seed: seed) {
            $0.fillAfter = 2_000
            $0.compareInterval = 1_000
            $0.settlingTime = 8_000
        }
        prepare(network)
        let name = "seed \(seed), \(count) nodes, \(network.copies) copies"
        #expect(network.run(atMost: 3_000) { network.isSettled }, "\(name): not settled at the start")
        let start = network.published.count
        for index in 0..<count { network[index].clockAhead = Int.random(in: -200...200, using: &random) }
        var nextFault = network.now + 500
        for _ in 0..<120 {
            let index = Int.random(in: 0..<count, using: &random)
            let key = UInt64.random(in: 0..<8, using: &random)
            if network.isAwake(network[index]) {
                network.clients.issue(operation(key, &random), key: key << 60 | key, at: index, network)
            }
            if network.now >= nextFault {
                fault(network, &random)
                nextFault = network.now + .random(in: 300...3_000, using: &random)
            }
            network.run(for: .random(in: 5...200, using: &random)) { network.checkPrimaryEpochs(name) }
            network.noteIfSettled()
        }
        network.heal()
        for index in 0..<count { network.start(index) }
        let isHealed = network.run(atMost: 40_000) { network.isSettled && network.clients.openCount == 0 }
        #expect(isHealed, "\(name): not settled after healing: \(network.state)")
        network.checkAcknowledged(name)
        let wasPartial = network.published[start...].contains { $0.record.isPartial }
        if !network.wasSplit, !wasPartial {
            network.checkIncrements(name)
            network.checkVersions(name)
        }
        return network
    }

    func runIdle() throws {
        var random = SeededRandom(seed: seed ^ 0x1d1e)
        let count = Int.random(in: 3...5, using: &random)
        let network = try ReplicaNetwork.settled(nodes: count, copies: .random(in: 2...3, using: &random), seed: seed) {
            $0.fillAfter = 500
            $0.compareInterval = 1_000
        }
        if seed % 2 == 0 { _ = try network.write(.put(1)) }
        for _ in 0..<Int.random(in: 1...12, using: &random) {
            network.run(for: .random(in: 1...(Bool.random(using: &random) ? 20 : 2_500), using: &random))
            // The last write before the quiet may meet a fault.
            if seed % 4 == 0, network.isAwake(network[0]) { network.clients.issue(.increment, key: 2, at: 0, network) }
            if Bool.random(using: &random) {
                fault(network, &random)
            } else {
                network.blink(.random(in: 0..<count, using: &random), missing: .random(in: 0..<2, using: &random))
            }
        }
        network.heal()
        for index in 0..<count { network.start(index) }
        let isHealed = network.run(atMost: 30_000) {
            network.isSettled && network.nodes.prefix(network.copies).allSatisfy(\.replica.isWhole)
        }
        #expect(isHealed, "seed \(seed): not settled after healing: \(network.state)")
    }

    /// Keys from 6 on are counters, the others are written and deleted.
    private func operation(_ key: UInt64, _ random: inout SeededRandom) -> Request.Operation {
        if key >= 6 { return .increment }
        return Int.random(in: 0..<4, using: &random) == 0
            ? .delete : .put(UInt64.random(in: 1...1_000, using: &random))
    }

    private func fault(_ network: ReplicaNetwork, _ random: inout SeededRandom) {
        let count = network.nodes.count
        let index = Int.random(in: 0..<count, using: &random)
        switch Int.random(in: 0..<7, using: &random) {
        case 0: network.kill(index)
        case 1, 2: for index in 0..<count { network.start(index) }
        case 3: network.pause(index, for: .random(in: 200...5_000, using: &random))
        case 4: network.cut(index, (index + 1 + Int.random(in: 0..<count - 1, using: &random)) % count)
        case 5: network.heal()
        default:
            guard withSplits else { return }
            for other in 0..<count where other != index { network.cut(index, other) }
        }
    }
}

extension ReplicaNetwork {
    /// For the report of a failure.
    var state: String {
        nodes.map { node in
            "\(node.id) \(node.isRunning ? "up" : "down") \(node.gate.isOpen) "
                + "\(String(describing: node.replica.record)) \(node.replica.route(isRead: false)) "
                + "\(node.store.entryCount)+\(node.store.tombstoneCount) \(node.store.digestRoot) links \(node.links)"
        }.joined(separator: "\n")
    }
}
