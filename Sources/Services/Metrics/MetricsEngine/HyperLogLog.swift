import Reactor

/// About how many different things were seen, in 16 KiB whatever their number: HyperLogLog (Flajolet and others, 2007)
/// with 2^14 registers and hashes of 64 bits, a standard error of 0.8 %.
package struct HyperLogLog: Equatable, Sendable {
    static let registerCount = 1 << indexBits
    private static let indexBits = 14
    private static let rankMax = 64 - indexBits + 1

    package private(set) var registers = [UInt8](repeating: 0, count: registerCount)

    package init() {}

    /// Nil: these are no registers.
    init?(registers: [UInt8]) {
        guard registers.count == Self.registerCount, registers.allSatisfy({ $0 <= Self.rankMax }) else { return nil }
        self.registers = registers
    }

    package mutating func insert(hash: UInt64) {
        let index = Int(hash >> UInt64(64 - Self.indexBits))
        let rank = min(Self.rankMax, (hash << UInt64(Self.indexBits)).leadingZeroBitCount + 1)
        registers[index] = max(registers[index], UInt8(rank))
    }

    /// Merges `other`, so that the result counts the items seen by either.
    package mutating func formUnion(_ other: HyperLogLog) {
        for index in registers.indices { registers[index] = max(registers[index], other.registers[index]) }
    }

    package mutating func removeAll() {
        for index in registers.indices { registers[index] = 0 }
    }

    package var estimate: Double {
        var ranks = [Int](repeating: 0, count: Self.rankMax + 1)
        for register in registers { ranks[Int(register)] += 1 }
        return Cardinality.estimate(ranks: ranks[...], registers: Self.registerCount)
    }
}

/// The active users in each of the last five minutes.
struct ActiveUsers: Sendable {
    private var minutes = [HyperLogLog](repeating: HyperLogLog(), count: minuteCount)
    private var latest: UInt64 = 0

    private static let minuteCount = 5

    mutating func insert(hash: UInt64, minute: UInt64) {
        if minute > latest {
            for step in 0..<min(minute - latest, UInt64(Self.minuteCount)) {
                minutes[Int((minute - step) % UInt64(Self.minuteCount))].removeAll()
            }
            latest = minute
        }
        minutes[Int(latest % UInt64(Self.minuteCount))].insert(hash: hash)
    }

    func users(upTo minute: UInt64) -> HyperLogLog {
        var users = HyperLogLog()
        for age in 0..<UInt64(Self.minuteCount) where age <= minute {
            let wanted = minute - age
            guard wanted <= latest, latest - wanted < UInt64(Self.minuteCount) else { continue }
            users.formUnion(minutes[Int(wanted % UInt64(Self.minuteCount))])
        }
        return users
    }
}
