// The workers that wait for jobs at the node that leads their partitions (Job rules 29 to 31).
//
// Waiting costs no work until a job comes. A ready job wakes one worker: of all nodes' workers that take it, the one
// that has waited longest. A worker that waits at several nodes would be woken by all of them for jobs of which it gets
// one, so each node begins at another place of the line.

import DequeModule

/// Wakes workers for jobs that became ready. A pure core; times are monotonic milliseconds.
package struct LeaseWaiters: Sendable {
    package struct Waiter: Hashable, Sendable {
        package var queues: [String]
        /// None: any type.
        package var types: [String]
        /// Jobs that it takes at once.
        package var max: Int
        /// When it began to wait.
        package var since: UInt64
        /// It waits at so many nodes, and this one is the `place`th of them, from 0.
        package var nodes: Int
        package var place: Int

        package init(
            queues: [String], types: [String] = [], max: Int = 1, since: UInt64, nodes: Int = 1, place: Int = 0
        ) {
            self.queues = queues
            self.types = types
            self.max = max
            self.since = since
            self.nodes = nodes
            self.place = place
        }
    }

    private struct Seat: Sendable {
        let waiter: Waiter
        /// A lease is being tried for it.
        var isBusy = true
        /// Jobs for it became ready meanwhile, and found nobody else.
        var isCalled = false
        /// The jobs that it was woken for. Nobody else is woken for them.
        var claim: ReadyJobs?
    }

    private struct Ticket: Comparable, Sendable {
        let since: UInt64
        let id: UInt64

        static func < (left: Ticket, right: Ticket) -> Bool { (left.since, left.id) < (right.since, right.id) }
    }

    private var seats: [UInt64: Seat] = [:]
    /// By queue, those that have waited longest first.
    private var lines: [String: Deque<Ticket>] = [:]

    /// Workers that wait here at once; one more is told that there are no jobs.
    package static let waitersMax = 100_000

    package init() {}

    package var isFull: Bool { seats.count >= Self.waitersMax }

    /// Workers that wait for jobs of a queue.
    package func count(of queue: String) -> Int { lines[queue]?.count ?? 0 }

    /// Queues that somebody waits for, by name.
    package var queues: [String] { lines.keys.sorted() }
}

extension LeaseWaiters {
    /// A worker takes its place. The caller is about to look for jobs, and tells by `wait` if there were none. So no
    /// job is missed that becomes ready while it looks.
    package mutating func enter(_ id: UInt64, _ waiter: Waiter) {
        precondition(seats[id] == nil, "waiter \(id) enters twice")
        seats[id] = Seat(waiter: waiter)
        let ticket = Ticket(since: waiter.since, id: id)
        for queue in Set(waiter.queues) {
            let place = Self.place(of: ticket, in: lines[queue] ?? [])
            lines[queue, default: []].insert(ticket, at: place)
        }
    }

    /// Nothing was found for it. True: jobs became ready meanwhile, so the caller looks again.
    package mutating func wait(_ id: UInt64) -> Bool {
        guard let seat = seats[id] else { return false }
        seats[id]?.isBusy = seat.isCalled
        seats[id]?.isCalled = false
        seats[id]?.claim = nil
        return seat.isCalled
    }

    /// It has got jobs, or has gone. If it was woken for other jobs than it took, returns for whom to look now.
    @discardableResult
    package mutating func leave(_ id: UInt64, with taken: [LeasedJob] = []) -> [UInt64] {
        guard let seat = seats.removeValue(forKey: id) else { return [] }
        let ticket = Ticket(since: seat.waiter.since, id: id)
        for queue in Set(seat.waiter.queues) {
            guard var line = lines[queue] else { continue }
            lines[queue] = nil
            let place = Self.place(of: ticket, in: line)
            if place < line.count, line[place] == ticket { line.remove(at: place) }
            if !line.isEmpty { lines[queue] = line }
        }
        guard var claim = seat.claim else { return [] }
        claim.count -= taken.count { $0.queue == claim.queue && $0.type == claim.type }
        return wake([claim])
    }

    /// Jobs have become ready. Returns for whom the caller is to look for jobs.
    package mutating func wake(_ ready: [ReadyJobs]) -> [UInt64] {
        var woken: [UInt64] = []
        for jobs in ready {
            var left = jobs.count
            while left > 0, let id = next(for: jobs) {
                let count = min(left, seats[id]?.waiter.max ?? left)
                seats[id]?.isBusy = true
                seats[id]?.claim = ReadyJobs(queue: jobs.queue, type: jobs.type, count: count)
                left -= count
                woken.append(id)
            }
        }
        return woken
    }

    /// A queue may have jobs of any type. Returns for whom the caller is to look.
    package mutating func wakeAll(of queue: String) -> [UInt64] {
        (lines[queue] ?? []).map(\.id).filter { id in
            let wasBusy = seats[id]?.isBusy == true
            if wasBusy { seats[id]?.isCalled = true } else { seats[id]?.isBusy = true }
            return !wasBusy
        }
    }

    /// The next worker that waits for such jobs. If there are only busy ones, they are called.
    private mutating func next(for jobs: ReadyJobs) -> UInt64? {
        guard let line = lines[jobs.queue], let first = seats[line[0].id]?.waiter else { return nil }
        let start = first.nodes > 1 ? first.place * line.count / first.nodes : 0
        for offset in line.indices {
            let id = line[(start + offset) % line.count].id
            guard let seat = seats[id], seat.waiter.types.isEmpty || seat.waiter.types.contains(jobs.type) else {
                continue
            }
            if !seat.isBusy { return id }
            seats[id]?.isCalled = true
        }
        return nil
    }

    private static func place(of ticket: Ticket, in line: Deque<Ticket>) -> Int {
        var low = 0
        var high = line.count
        while low < high {
            let middle = (low + high) / 2
            if line[middle] < ticket { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
