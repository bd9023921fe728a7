import Reactor
import TestSupport
import Testing

@testable import CacheEngine

@Suite struct WaitTableTests {
    private static func target(_ key: String) -> WaitTarget { WaitTarget(key: Array(key.utf8), condition: []) }

    /// Wait 1 has blocked last and wait 3 first. All are for the keys "other" and "queue".
    private static func table() -> WaitTable {
        var table = WaitTable()
        for id: UInt64 in 1...3 { _ = table.insert(id, [target("other"), target("queue")], since: 10 - id, now: 0) }
        return table
    }

    private static func push(_ count: Int, _ table: inout WaitTable) -> [WaitTable.Wake] {
        let key = Array("queue".utf8)
        _ = table.noteChange(of: key.span)
        return table.wake(now: 0) { $0.key == key ? count : 0 }
    }

    @Test func eachElementWakesOneWaitOldestClientFirst() {
        var table = Self.table()
        let wakes = Self.push(2, &table)
        #expect(wakes == [WaitTable.Wake(id: 3, target: 1), WaitTable.Wake(id: 2, target: 1)])
    }

    @Test(arguments: [0, 1]) func theNextWaitIsWokenOnlyIfTheElementIsStillThere(left: Int) {
        var table = Self.table()
        _ = Self.push(1, &table)
        #expect(table.wakeAt == MonotonicTime.zero + WaitTable.followUpTime)
        let wakes = table.tick(now: .zero + WaitTable.followUpTime) { _ in left }
        #expect(wakes.map(\.id) == (left == 0 ? [] : [2]))
    }

    @Test func aRenewedWaitKeepsItsPlaceAndGetsANewDeadline() {
        var table = Self.table()
        table.remove(3)
        _ = table.insert(3, [Self.target("queue")], since: 7, now: 500)
        var woken = table
        let first = Self.push(1, &woken)
        #expect(first.map(\.id) == [3])
        let expired = table.tick(now: .zero + WaitTable.waitTime) { _ in 0 }
        #expect(expired == [WaitTable.Wake(id: 1, target: nil), WaitTable.Wake(id: 2, target: nil)])
        #expect(table.wakeAt == MonotonicTime(milliseconds: 500) + WaitTable.waitTime)
    }

    @Test func aKeyNamedTwiceIsOneWait() {
        var table = WaitTable()
        _ = table.insert(1, [Self.target("queue"), Self.target("queue")], since: 0, now: 0)
        let wakes = Self.push(5, &table)
        #expect(wakes == [WaitTable.Wake(id: 1, target: 0)])
        #expect(table.isEmpty && table.wakeAt == nil)
    }

    @Test func aFullTableRefusesWaitsUntilOneEnds() {
        var table = WaitTable()
        let (targets, limit) = ([Self.target("queue")], UInt64(WaitTable.countMax))
        let taken = (0...limit).filter { table.insert($0, targets, since: 0, now: 0) }
        #expect(taken.count == WaitTable.countMax)
        table.remove(0)
        let isTaken = table.insert(limit, targets, since: 0, now: 0)
        #expect(isTaken)
    }
}
