import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

struct TableMaintenanceTests {
    private var maintenance = TableMaintenance()

    @Test mutating func aRequestDuringASweepCausesOneMore() {
        var sweeps = [maintenance.resumeInvalidSweep()]
        maintenance.requestInvalidSweep()
        sweeps.append(maintenance.resumeInvalidSweep())
        maintenance.noteInvalidStep(to: ScanCursor(partition: 5, hash: 0))
        maintenance.requestInvalidSweep()
        sweeps.append(maintenance.resumeInvalidSweep())
        maintenance.noteInvalidStep(to: .start)
        sweeps += [maintenance.resumeInvalidSweep(), maintenance.resumeInvalidSweep()]
        #expect(sweeps == [false, true, true, true, false])
    }

    @Test mutating func dueHashesAreListedOnceAndUpToALimit() {
        for number in 0..<3 * TableMaintenance.dueHashesMax {
            let key = Array("\(number / 2)".utf8)
            maintenance.noteDueHash(key.span)
        }
        #expect(maintenance.dueHashes.count == TableMaintenance.dueHashesMax)
    }

    @Test mutating func partitionsAreMaintainedInTurn() {
        let turns = (0..<4).map { _ in maintenance.takeNextPartition(of: 3) }
        #expect(turns == [0, 1, 2, 0])
    }
}
