/// The highest version time among removed entries, by key hash. It tells WATCH whether an absent key may have come and
/// gone. Keys share slots, which are allocated once, so full memory cannot make it forget.
struct RemovalTimes {
    private var times = [UInt64](repeating: 0, count: slotCount)

    private static var slotCount: Int { 4_096 }

    mutating func note(_ time: UInt64, hash: UInt32) {
        times[Int(hash) % Self.slotCount] = max(time, latest(hash: hash))
    }

    func latest(hash: UInt32) -> UInt64 { times[Int(hash) % Self.slotCount] }
}
