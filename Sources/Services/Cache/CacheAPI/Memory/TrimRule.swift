import Reactor

/// Decides when the allocator must return freed memory to the kernel.
///
/// The allocator keeps the memory of evicted values for others of a similar size, so a cache whose values change their
/// size would grow far past its budget. The rule watches the *excess*: resident bytes minus the bytes that the cache
/// uses. A trim stops each loop while it visits every free block, so none runs while the process is within its budget.
struct TrimRule {
    /// A trim is due once the excess is this many bytes above its lowest value since the last trim.
    static let growthMax = 32 << 20
    /// The interval between calls to `beginsTrim`.
    static let interval = Interval.milliseconds(100)
    /// The interval between readings while the cache's use does not change.
    private static let idleInterval = Interval.seconds(1)
    /// Buffers that are alive during a trim raise the lowest excess. So one more trim follows after this long without.
    private static let quietTime = Interval.seconds(10)
    /// A trim locks each loop's arena in turn, so the next one waits for this multiple of its duration.
    private static let restFactor: UInt64 = 10

    /// The excess at the first reading: what the process takes without a cache.
    private var idleBytes: Int?
    /// Set when long structures were emptied. Their small blocks would serve no other kind of value.
    var isWanted = false
    private var lowestExcess = Int.max
    private var lastUsed = 0
    private var readAt = MonotonicTime.zero
    /// When the running trim began. Nil if none is running.
    private var begunAt: MonotonicTime?
    private var restsUntil = MonotonicTime.zero
    private var quietTrimAt = MonotonicTime.never

    /// Returns true if a trim must begin now. Call `trimEnded` after it.
    ///
    /// - Parameter resident: reads the resident bytes, or returns zero if it cannot.
    mutating func beginsTrim(used: Int, budget: Int, now: MonotonicTime, resident: () -> Int) -> Bool {
        guard begunAt == nil, used != lastUsed || now >= readAt + Self.idleInterval else { return false }
        lastUsed = used
        readAt = now
        guard let excess = recordExcess(resident: resident(), used: used), now >= restsUntil else { return false }

        let hasGrown = excess - lowestExcess >= Self.growthMax
        let isOver = used + excess > budget + (idleBytes ?? 0)
        guard isWanted || (isOver && (hasGrown || now >= quietTrimAt)) else { return false }
        isWanted = false
        quietTrimAt = hasGrown ? now + Self.quietTime : .never
        begunAt = now
        return true
    }

    mutating func trimEnded(used: Int, now: MonotonicTime, resident: Int) {
        restsUntil = now + Self.restFactor * now.since(begunAt ?? now)
        begunAt = nil
        lowestExcess = .max
        _ = recordExcess(resident: resident, used: used)
    }

    /// Returns the excess, or nil if the reading has failed.
    private mutating func recordExcess(resident: Int, used: Int) -> Int? {
        guard resident > 0 else { return nil }
        idleBytes = idleBytes ?? max(0, resident - used)
        lowestExcess = min(lowestExcess, resident - used)
        return resident - used
    }
}
