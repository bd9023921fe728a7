import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct MemoryPressureTests {
    private var memory = MemoryPressure()

    @Test mutating func copiesGoOnlyAfterTwoExcessesInARow() {
        let givesUp = [200, 100, 200, 200].map { memory.finishExcessCheck(percent: $0) }
        #expect(givesUp == [false, false, false, true])
    }

    @Test mutating func checksKeepTheirIntervals() {
        let checks = [100, 199, 200].map { memory.beginCheck(at: $0) }
        let excessChecks = [1_000, 1_999, 2_000].map { memory.beginExcessCheck(at: $0) }
        #expect(checks == [true, false, true] && excessChecks == checks)
    }

    @Test mutating func anOverfullCopyCountsUntilTheNextCheck() {
        memory.noteInputs(isOverfull: true)
        #expect(memory.isOverfull)
        memory.finishCheck(percent: 100)
        #expect(!memory.isOverfull && memory.isNearlyFull)
    }

    @Test mutating func allReplicasGetTheirTurnToReport() {
        let turns = (0..<4).map { _ in memory.nextReporter(of: 3) }
        #expect(turns == [1, 2, 0, 1])
    }
}
