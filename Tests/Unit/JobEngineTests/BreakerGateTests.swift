import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// A half-open queue, whose workers wait as they do in `WaitingLeases`.
final class BreakerGateTests {
    private let jobs: UpgradedMachine
    private var gate = BreakerGate()
    private var types: [UInt64: String] = [:]
    private var now: MonotonicTime = 0
    private var looks = 0

    init() throws { jobs = try UpgradedMachine() }

    /// The workers all ask before the first gets its answer.
    private func requestLeases(_ ids: [UInt64]) throws {
        let asked = ids.map { id in
            var request = LeaseRequest(queues: ["q"])
            request.types = [types[id]!]
            return (id, gate.admit(request, of: id, at: now) { _ in .trickle })
        }
        looks += ids.count
        for (id, (request, turns)) in asked {
            let leased = try jobs.lease(request, 1)
            try requestLeases(gate.returnUnusedTurns(turns, taken: leased))
            guard !leased.isEmpty else { continue }
            gate.leave(id, queues: ["q"])
            types[id + 1] = types.removeValue(forKey: id)
            try requestLeases([id + 1])
        }
    }

    private func pass(seconds: Int) throws {
        for _ in 0..<seconds * 10 {
            now += 100
            if !gate.reopened(at: now, { _ in .trickle }).isEmpty { try requestLeases(types.keys.sorted()) }
        }
    }

    @Test func idleWorkersPassTheirTurnsOn() throws {
        try jobs.enqueue(Array(repeating: .make("booking"), count: 60))
        for id in 1...21 as ClosedRange<UInt64> { types[id] = id < 21 ? "report" : "booking" }
        try requestLeases(types.keys.sorted())
        try pass(seconds: 30)
        #expect(jobs.count(.leased) == 31)
    }

    @Test func workersOfAnEmptyQueueComeToRest() throws {
        for id in 1...20 as ClosedRange<UInt64> { types[id] = "report" }
        try requestLeases(types.keys.sorted())
        try pass(seconds: 30)
        #expect(looks == 39 && !gate.isBusy)
    }

    @Test func allWorkersLookAgainAfterARefusedOneHasLeft() {
        let request = LeaseRequest(queues: ["q"])
        let turns = gate.admit(request, of: 1, at: 0) { _ in .trickle }.turns
        #expect(gate.admit(request, of: 2, at: 0) { _ in .trickle }.request.queues.isEmpty)
        gate.leave(2, queues: ["q"])
        #expect(gate.returnUnusedTurns(turns, taken: []).isEmpty)
        #expect(gate.reopened(at: 100) { _ in .trickle } == ["q"])
    }

    @Test func aWaiterGetsNoSecondTurnUntilAJobOfItsTypeIsReady() {
        var request = LeaseRequest(queues: ["q", "r"])
        request.types = ["report"]
        func turns() -> [String] {
            let turns = gate.admit(request, of: 1, at: 0) { _ in .trickle }.turns
            _ = gate.returnUnusedTurns(turns, taken: [])
            return turns
        }
        #expect(turns() == ["q", "r"])
        gate.noteReady([ReadyJobs(queue: "q", type: "booking", count: 1)])
        #expect(turns().isEmpty && !gate.isBusy)
        gate.noteReady([ReadyJobs(queue: "r", type: "report", count: 1)])
        #expect(turns() == ["r"])
    }
}
