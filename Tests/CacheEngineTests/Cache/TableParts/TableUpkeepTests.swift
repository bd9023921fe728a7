import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

struct TableUpkeepTests {
    private var upkeep = TableUpkeep()

    @Test mutating func aRequestDuringASweepCausesOneMore() {
        var sweeps = [upkeep.resumeInvalidSweep()]
        upkeep.requestInvalidSweep()
        sweeps.append(upkeep.resumeInvalidSweep())
        upkeep.noteInvalidStep(to: ScanCursor(partition: 5, hash: 0))
        upkeep.requestInvalidSweep()
        sweeps.append(upkeep.resumeInvalidSweep())
        upkeep.noteInvalidStep(to: .start)
        sweeps += [upkeep.resumeInvalidSweep(), upkeep.resumeInvalidSweep()]
        #expect(sweeps == [false, true, true, true, false])
    }

    @Test mutating func dueHashesAreListedOnceAndUpToALimit() {
        for number in 0..<3 * TableUpkeep.dueHashesMax {
            let key = Array("\(number / 2)".utf8)
            upkeep.noteDueHash(key.span)
        }
        #expect(upkeep.dueHashes.count == TableUpkeep.dueHashesMax)
    }

    @Test mutating func partitionsAreMaintainedInTurn() {
        let turns = (0..<4).map { _ in upkeep.takeNextPartition(of: 3) }
        #expect(turns == [0, 1, 2, 0])
    }
}
