import DequeModule
import Reactor

/// A key that a blocked client waits for, and the condition that the key's value must meet.
package struct WaitTarget: Hashable, Sendable {
    package let key: [UInt8]
    /// The condition, in an encoding that `WaitTable` does not interpret. Waits with equal targets compete for the same
    /// elements.
    package let condition: [UInt8]

    package init(key: [UInt8], condition: [UInt8]) {
        self.key = key
        self.condition = condition
    }
}

/// The waits of clients that a command such as BLPOP has blocked on the keys of one shard. A pure core.
///
/// Waking a client removes no element: it only tells the client to try its command again. Waits for one target form a
/// line, ordered by the time at which their clients blocked, so a renewed wait keeps its place. A change wakes one
/// client per available element, because waking all of them would send every worker after one job. A woken client may
/// have left, though, so the line is checked again after `followUpTime`.
struct WaitTable {
    typealias ID = UInt64

    struct Wake: Equatable {
        let id: ID
        /// The index of the ready target in the wait's list of targets. Nil if the wait has expired.
        let target: Int?
    }

    private struct Ticket {
        /// When the client blocked, by the wall clock of its node.
        let since: UInt64
        /// A sequence number that breaks ties, and distinguishes this wait from an earlier one with the same id.
        let arrival: UInt64
        let id: ID

        func precedes(_ other: Ticket) -> Bool { (since, arrival) < (other.since, other.arrival) }
    }

    private struct Wait {
        let ticket: Ticket
        let targets: [WaitTarget]
    }

    private var waits: [ID: Wait] = [:]
    /// The lines of waiting clients, none of them empty. They are indexed by key hash, so a lookup need not copy the
    /// key.
    private var lines: [UInt64: OrderedTable<WaitTarget, Deque<Ticket>>] = [:]
    private var changed = OrderedTable<UInt64, Void>()
    /// The deadlines in arrival order, which is also time order because all waits last equally long. The deadline of a
    /// wait that has already ended is skipped.
    private var deadlines: Deque<(time: MonotonicTime, ticket: Ticket)> = []
    private var followUps: Deque<(time: MonotonicTime, hash: UInt64)> = []
    private var latestArrival: UInt64 = 0
    private var byteCount = 0

    /// A wait expires after this time, and the client then renews it. That catches events that wake no waiter, such as
    /// a takeover, SWAPDB or a client that has left.
    static let waitTime = Interval.seconds(1)
    static let followUpTime = Interval.milliseconds(20)
    /// The limits on the number and memory of waits. A client that does not fit has to poll instead.
    static let countMax = 16_384
    static let bytesMax = 32 << 20
    /// Bytes of bookkeeping for one target.
    private static let targetOverhead = 256

    var isEmpty: Bool { waits.isEmpty }

    /// When `tick` is due next.
    var wakeAt: MonotonicTime? {
        guard let deadline = deadlines.first?.time else { return nil }
        return min(deadline, followUps.first?.time ?? .never)
    }

    /// Adds a wait. Returns false if the table is full.
    mutating func insert(_ id: ID, _ targets: [WaitTarget], since: UInt64, now: MonotonicTime) -> Bool {
        precondition(waits[id] == nil, "wait \(id) is in the table already")
        let cost = Self.cost(of: targets)
        guard waits.count < Self.countMax, byteCount + cost <= Self.bytesMax else { return false }
        byteCount += cost
        latestArrival += 1
        let ticket = Ticket(since: since, arrival: latestArrival, id: id)
        waits[id] = Wait(ticket: ticket, targets: targets)
        deadlines.append((now + Self.waitTime, ticket))
        for target in targets {
            lines[Self.hash(target.key.span), default: OrderedTable()].update(target, or: []) { line in
                line.insert(ticket, at: Self.position(of: ticket, in: line))
            }
        }
        return true
    }

    mutating func remove(_ id: ID) {
        guard let wait = waits.removeValue(forKey: id) else { return }
        byteCount -= Self.cost(of: wait.targets)
        for target in wait.targets {
            let hash = Self.hash(target.key.span)
            let isLineEmpty = lines[hash]?.update(target) { line in
                line.remove(at: Self.position(of: wait.ticket, in: line))
                return line.isEmpty
            }
            if isLineEmpty == true { lines[hash]?.remove(target) }
            if lines[hash]?.isEmpty == true { lines[hash] = nil }
        }
        guard waits.isEmpty else { return }
        deadlines.removeAll(keepingCapacity: true)
        followUps.removeAll(keepingCapacity: true)
    }

    /// Notes that the value of `key` may now satisfy a wait. Returns whether `wake` has new work to do because of that.
    mutating func noteChange(of key: Span<UInt8>) -> Bool {
        let hash = Self.hash(key)
        return lines[hash] != nil && changed.insert(hash)
    }

    /// Ends waits for keys that have changed. `supply` says how many clients a target could serve.
    mutating func wake(now: MonotonicTime, supply: (WaitTarget) -> Int) -> [Wake] {
        var wakes: [Wake] = []
        let hashes = changed.keys
        changed = OrderedTable()
        for hash in hashes {
            let countBefore = wakes.count
            for target in lines[hash]?.keys ?? [] {
                var left = supply(target)
                while left > 0, let id = lines[hash]?[target]?.first?.id {
                    wakes.append(Wake(id: id, target: waits[id]?.targets.firstIndex(of: target)))
                    remove(id)
                    left -= 1
                }
            }
            if wakes.count > countBefore, lines[hash] != nil { followUps.append((now + Self.followUpTime, hash)) }
        }
        return wakes
    }

    /// Ends the waits that have expired, and rechecks the keys for which clients were recently woken.
    mutating func tick(now: MonotonicTime, supply: (WaitTarget) -> Int) -> [Wake] {
        while let followUp = followUps.first, followUp.time <= now {
            followUps.removeFirst()
            _ = changed.insert(followUp.hash)
        }
        var wakes = wake(now: now, supply: supply)
        while let (time, ticket) = deadlines.first {
            let isCurrent = waits[ticket.id]?.ticket.arrival == ticket.arrival
            guard time <= now || !isCurrent else { break }
            deadlines.removeFirst()
            guard isCurrent else { continue }
            remove(ticket.id)
            wakes.append(Wake(id: ticket.id, target: nil))
        }
        return wakes
    }

    /// Ends the waits that have a key matching `isIncluded`, oldest first.
    mutating func expire(where isIncluded: (Span<UInt8>) -> Bool) -> [Wake] {
        let ended = waits.values.filter { $0.targets.contains { isIncluded($0.key.span) } }.map(\.ticket)
        for ticket in ended { remove(ticket.id) }
        return ended.sorted { $0.precedes($1) }.map { Wake(id: $0.id, target: nil) }
    }

    private static func hash(_ key: Span<UInt8>) -> UInt64 { XXH3.hash(key, seed: 0) }

    private static func cost(of targets: [WaitTarget]) -> Int {
        targets.reduce(0) { $0 + $1.key.count + $1.condition.count + targetOverhead }
    }

    /// The first position in `line` whose ticket does not precede `ticket`.
    private static func position(of ticket: Ticket, in line: Deque<Ticket>) -> Int {
        line.partitioningIndex { !$0.precedes(ticket) }
    }
}
