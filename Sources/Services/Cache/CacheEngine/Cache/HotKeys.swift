package import Cluster
import Reactor

/// Finds the most frequently read keys of one loop, in constant memory. A pure core.
///
/// This is Space-Saving (Metwally, Agrawal and El Abbadi, 2005), split into small sets by hash: a new key replaces the
/// lowest-ranked key of its set and inherits that rank, so that it is not replaced again at once. The reported count
/// includes only the key's own reads.
///
/// The first reads of each minute are all counted, so the counts are exact for a quiet cache. After that, reads are
/// sampled at growing, irregular gaps, and a read between two samples costs one decrement.
package struct HotKeys: Sendable {
    package struct Item: Equatable, Sendable {
        package let key: [UInt8]
        /// The key's hits in the current minute and the previous minute.
        package let reads: UInt32
    }

    private struct Slot {
        var key: [UInt8] = []
        var hash: UInt64 = 0
        /// The reads of this key plus those of the keys that it replaced.
        var rank: UInt32 = 0
        var reads: UInt32 = 0
        var readsBefore: UInt32 = 0
    }

    /// The length of the longest key that is tracked, in bytes. Together with `listMax`, this keeps a list of hot keys
    /// within one message between nodes.
    static let keyMax = 512
    package static let listMax = 100
    private static let setCount = 32
    private static let setSize = 8
    /// The longest gap between two samples grows by one for every `exactReads` reads in a minute.
    private static let exactReads: UInt32 = 1_024
    private static let gapMax: UInt32 = 256

    private var slots = [Slot](repeating: Slot(), count: setCount * setSize)
    /// The current minute, counted from 1970. `total` is the number of reads in that minute.
    private var minute: UInt64 = 0
    private var total: UInt32 = 0
    /// `gap` is the number of reads that the next sample stands for, and `countdown` how many of them are still to
    /// come.
    private var gap: UInt32 = 1
    private var countdown: UInt32 = 1
    /// The state of the xorshift generator that varies the gaps. Regular gaps would keep sampling the same key of a
    /// repeating pattern.
    private var noise: UInt32 = 1

    @inline(__always)
    mutating func count(_ key: Span<UInt8>, hash: UInt64, now: UInt64) {
        countdown &-= 1
        if countdown == 0 { sample(key, hash: hash, now: now) }
    }

    /// All keys with reads, in no particular order.
    mutating func items(now: UInt64) -> [Item] {
        advance(to: now / 60_000)
        return slots.map { Item(key: $0.key, reads: $0.reads &+ $0.readsBefore) }.filter { $0.reads > 0 }
    }

    /// Adds up the items of several loops or nodes and returns the `listMax` hottest, in order.
    package static func ranking(_ items: [Item]) -> [Item] {
        let sums = Dictionary(items.map { ($0.key, Int($0.reads)) }, uniquingKeysWith: +)
        let sorted = sums.sorted { left, right in
            left.value == right.value ? left.key.lexicographicallyPrecedes(right.key) : left.value > right.value
        }
        return sorted.prefix(listMax).map { Item(key: $0.key, reads: UInt32(clamping: $0.value)) }
    }

    @inline(never)
    private mutating func sample(_ key: Span<UInt8>, hash: UInt64, now: UInt64) {
        advance(to: now / 60_000)
        if key.count <= Self.keyMax, !DatabaseID.isReserved(key) {
            let index = claimSlot(for: key, hash: hash)
            slots[index].rank &+= gap
            slots[index].reads &+= gap
        }
        total &+= gap
        noise ^= noise << 13
        noise ^= noise >> 17
        noise ^= noise << 5
        gap = 1 + noise % min(1 + total / Self.exactReads, Self.gapMax)
        countdown = gap
    }

    private mutating func claimSlot(for key: Span<UInt8>, hash: UInt64) -> Int {
        let first = Int(hash % UInt64(Self.setCount)) * Self.setSize
        var lowest = first
        for index in first..<first + Self.setSize {
            if slots[index].hash == hash, slots[index].rank > 0 { return index }
            if slots[index].rank < slots[lowest].rank { lowest = index }
        }
        slots[lowest].key.removeAll(keepingCapacity: true)
        slots[lowest].key.append(span: key)
        slots[lowest].hash = hash
        slots[lowest].reads = 0
        slots[lowest].readsBefore = 0
        return lowest
    }

    private mutating func advance(to next: UInt64) {
        guard next != minute else { return }
        for index in slots.indices {
            let kept = next == minute + 1 ? slots[index].reads : 0
            slots[index].readsBefore = kept
            slots[index].rank = kept
            slots[index].reads = 0
        }
        minute = next
        total = 0
        gap = 1
        countdown = 1
    }
}

extension HotKeys.Item {
    package static func write(_ items: [Self], to writer: inout WireWriter) {
        writer.append(list: items) { writer, item in
            writer.append(UInt16(item.key.count))
            writer.append(raw: item.key)
            writer.append(item.reads)
        }
    }

    package static func read(from reader: inout WireReader) throws(WireError) -> [Self] {
        try reader.list(max: HotKeys.listMax) { reader throws(WireError) in
            let length = try reader.number(UInt16.self)
            return Self(key: try reader.raw(Int(length)), reads: try reader.number())
        }
    }
}

extension CacheShard {
    package var hotKeys: [HotKeys.Item] { box.contents.table.hotKeys.items(now: loop.now.milliseconds) }
}
