import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct StringEditTests {
    private let log = NaiveLog()
    private let primary: DatabaseNode
    private let key = durableKey(0)

    init() throws {
        primary = try DatabaseNode()
        try primary.load(log)
        try primary.harness.putPlain(key, Array(repeating: 7, count: 20_000))
        primary.store(log)
    }

    private var loggedBytes: Int {
        primary.harness.table.takeChanges().parts.flatMap(\.written).reduce(0) { $0 + $1.byteCount }
    }

    private func write(_ count: Int, at offset: Int) throws {
        _ = try primary.harness.overwrite(key, from: offset, with: Array(repeating: UInt8(offset % 251), count: count))
    }

    @Test func smallChangesAndDeadlinesAreLoggedAsOneEdit() throws {
        try write(1, at: 5)
        try write(3, at: 30_000)
        _ = try primary.harness.touch(key, ttl: 1_000)
        #expect((1..<200).contains(loggedBytes))
    }

    @Test func aStringIsLoggedWholeAfterALargeOrAnotherChangeAndBehindAShutGate() throws {
        try write(10_000, at: 0)
        try write(1, at: 0)
        #expect(loggedBytes > 20_000)

        try write(1, at: 0)
        try primary.harness.putPlain(key, Array(repeating: 1, count: 20_000))
        try write(1, at: 0)
        #expect(loggedBytes > 20_000)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>) func aStandbyAndAReloadHaveThePrimarysBytes(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let standby = try DatabaseNode()
        (standby.core.home, standby.core.isOwner) = (.away, true)
        let seals = log.seals
        for _ in 0..<300 {
            switch Int.random(in: 0..<40, using: &random) {
            case 0: _ = primary.harness.remove(key)
            case 1..<5: _ = try primary.harness.touch(key, ttl: Bool.random(using: &random) ? 9_000 : nil)
            case 5..<8: _ = standby.harness.blob(key)
            default: try write(.random(in: 0...900, using: &random), at: .random(in: 0...40_000, using: &random))
            }
            if Bool.random(using: &random) { primary.store(log) }
            standby.time += 10_000
            standby.step(log)
        }
        try write(1, at: 20_000)
        primary.store(log)

        standby.time += 10_000
        for _ in 0..<300 { standby.step(log) }
        let fresh = try DatabaseNode()
        try fresh.load(log)
        #expect(log.seals > seals)
        #expect(standby.contents() == primary.contents() && fresh.contents() == primary.contents())
    }
}
