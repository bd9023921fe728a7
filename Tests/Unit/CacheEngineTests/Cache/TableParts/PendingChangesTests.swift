import Cluster
import Reactor
import TestSupport
import Testing

@testable import CacheEngine

struct PendingChangesTests {
    private var pending = PendingChanges(editsStringsAbove: 0)

    private static func version(_ time: UInt64) -> Version { Version(time: time, node: 1) }

    private mutating func write(_ range: Range<Int>, from old: UInt64, isEdit: Bool = true) {
        let new = Self.version(old + 1)
        if isEdit { pending.noteEdit(of: 7, range, length: 1_000, from: Self.version(old), to: new) }
        pending.append(
            CacheChange(
                keyHash: 7, version: new, partition: PartitionID(rawValue: 0), kind: .put, leavesTombstone: false))
    }

    @Test mutating func editsInARowShareTheirBaseAndGoWithTheLog() {
        write(0..<4, from: 1)
        write(8..<9, from: 2)
        let edit = pending.edit(of: 7, to: Self.version(3))
        #expect(edit?.base == Self.version(1) && edit?.ranges == [0..<4, 8..<9])
        pending.clear()
        #expect(pending.log.isEmpty && pending.edit(of: 7, to: Self.version(3)) == nil)
    }

    @Test mutating func noEditStartsFromAVersionThatIsStillPending() {
        write(0..<4, from: 1, isEdit: false)
        write(0..<4, from: 2)
        #expect(pending.edit(of: 7, to: Self.version(3)) == nil)
    }

    @Test mutating func anEditOfHalfTheStringIsDropped() {
        write(0..<500, from: 1)
        #expect(pending.edit(of: 7, to: Self.version(2)) == nil)
    }

    @Test mutating func departuresAreNotedOnlyForAListener() {
        let key: [UInt8] = [1]
        let counts = [true, false, false].map { goesOn in
            pending.noteDeparture(of: key.span, isEvicted: true)
            return pending.takeDepartures(goesOn: goesOn).keys.count
        }
        #expect(counts == [0, 1, 0])
    }
}
