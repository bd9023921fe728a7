import Cluster
import JobEngine
import TestSupport
import Testing

struct GrantedLeasesTests {
    private let parts = [0, 1].map { LeaseCall.Part(JobPartitionID(rawValue: $0), LeaseRequest(queues: ["q\($0)"])) }

    private func call(_ number: Int) -> LeaseCall {
        LeaseCall(id: WriteID(high: 1, low: UInt64(number)), waits: true, parts: parts)
    }

    @Test func aCopyAsksOnlyThePartitionThatGrantedItForTwoMinutes() {
        var granted = GrantedLeases()
        granted.note(call(1).id, in: parts[1].partition, at: 0)
        #expect(granted.repetition(of: call(2), at: 1) == nil)
        let repetition = LeaseCall(id: call(1).id, waits: false, parts: [parts[1]])
        #expect(granted.repetition(of: call(1), at: 119_999) == repetition)
        #expect(granted.repetition(of: call(1), at: 120_000) == nil)
    }

    @Test func aFullTableForgetsItsOldestGrant() {
        var granted = GrantedLeases()
        for number in 0...GrantedLeases.countMax { granted.note(call(number).id, in: parts[0].partition, at: 0) }
        #expect(granted.repetition(of: call(0), at: 0) == nil)
        #expect(granted.repetition(of: call(1), at: 0) != nil)
    }
}
