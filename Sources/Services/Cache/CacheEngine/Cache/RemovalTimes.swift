/// The highest version time among removed entries, by key hash. It tells WATCH whether an absent key may have been
/// created and removed again. Keys share a fixed number of slots, so recording a removal works even when memory is
/// full.
struct RemovalTimes {
    private var times = [UInt64](repeating: 0, count: slotCount)

    private static var slotCount: Int { 4_096 }

    mutating func note(_ time: UInt64, hash: UInt32) {
        times[Int(hash) % Self.slotCount] = max(time, latest(hash: hash))
    }

    func latest(hash: UInt32) -> UInt64 { times[Int(hash) % Self.slotCount] }
}
