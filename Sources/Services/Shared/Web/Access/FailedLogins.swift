package import Reactor
import Synchronization

/// Counts failed logins by source address, to slow down token guessing. An IPv6 address counts by its first 64 bits,
/// because one subscriber owns that whole prefix.
///
/// The table is set-associative and has a fixed size: some bits of a keyed hash choose a set of slots. A new address
/// takes a free or expired slot, or else the one with the lowest count in its set. A flood of addresses can therefore
/// evict others and erase their failures. It cannot charge a failure to the wrong address, because 28 further bits of
/// the hash identify a slot's owner. Valid tokens are never counted or refused. Each slot is one atomic word, so loops
/// share the table without a lock.
package final class FailedLogins: Sendable {
    /// The number of failures allowed within `window`. After further ones, the client is told to wait.
    package static let perWindowMax: UInt64 = 60
    /// Seconds, from the first failure on.
    static let window: UInt64 = 60
    /// Addresses that are remembered.
    static let slotCount = sets * ways
    private static let sets = 1_024
    private static let ways = 4

    private let secret: HashSecret
    private let table: [Place]
    private let failures = Atomic<UInt64>(0)

    /// A slot: 28 bits of the hash, 24 for the time of the first failure in seconds, and 12 for the count. 0 if free.
    private final class Place: Sendable {
        let word = Atomic<UInt64>(0)
    }

    private static let markShift: UInt64 = 36
    private static let secondShift: UInt64 = 12
    private static let countMask: UInt64 = (1 << 12) - 1
    private static let secondMask: UInt64 = (1 << 24) - 1

    package init(secret: HashSecret) {
        self.secret = secret
        table = (0..<Self.slotCount).map { _ in Place() }
    }

    /// The number of failed logins since the node started.
    package var total: UInt64 { failures.load(ordering: .relaxed) }

    /// Records a failed login from `network` at `now` (monotonic seconds). If too many have failed, returns the seconds
    /// until they are forgotten.
    func note(_ network: UInt64, now: UInt64) -> UInt64? {
        failures.add(1, ordering: .relaxed)
        let hash = hash(network)
        let mark = hash >> Self.markShift

        while true {
            let (index, seen) = findSlot(of: mark, in: Int(hash & UInt64(Self.sets - 1)), now: now)
            let isKnown = isLive(seen, now: now) && seen >> Self.markShift == mark
            let count = isKnown ? min((seen & Self.countMask) + 1, Self.countMask) : 1
            let since = isKnown ? seen >> Self.secondShift : now
            let word = mark << Self.markShift | (since & Self.secondMask) << Self.secondShift | count
            let (isDone, _) = table[index].word.compareExchange(expected: seen, desired: word, ordering: .relaxed)
            // Another loop changed the slot first, so retry with its count.
            guard isDone else { continue }
            return count > Self.perWindowMax ? Self.window - Self.age(of: word, now: now) : nil
        }
    }

    /// Returns the index and contents of the slot that has the hash bits `mark`, or else of the slot to replace.
    private func findSlot(of mark: UInt64, in set: Int, now: UInt64) -> (Int, UInt64) {
        var poorest = (index: 0, word: UInt64(0), rank: UInt64.max)
        for index in set * Self.ways..<(set + 1) * Self.ways {
            let word = table[index].word.load(ordering: .relaxed)
            let isLive = isLive(word, now: now)
            if isLive, word >> Self.markShift == mark { return (index, word) }
            let rank = isLive ? word & Self.countMask : 0
            if rank < poorest.rank { poorest = (index, word, rank) }
        }
        return (poorest.index, poorest.word)
    }

    private func isLive(_ word: UInt64, now: UInt64) -> Bool {
        word != 0 && Self.age(of: word, now: now) < Self.window
    }

    /// Seconds, modulo 194 days.
    private static func age(of word: UInt64, now: UInt64) -> UInt64 { (now &- word >> secondShift) & secondMask }

    private func hash(_ network: UInt64) -> UInt64 {
        let bytes = (0..<8).map { UInt8(truncatingIfNeeded: network >> (8 * $0)) }
        return secret.hash(bytes.span)
    }
}
