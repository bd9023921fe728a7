// The workers that wait for jobs at the node that leads their partitions
// (job rules: long polling, repeated leases, several queues).
//
// Waiting costs nothing until a job arrives. A ready job wakes one worker: the longest waiting one that accepts it,
// from whichever node. A worker that waits on several nodes could be woken by all of them and take only one job, so
// each node starts at a different position in the line.

import DequeModule
package import Reactor

/// Wakes workers for jobs that became ready. A pure core.
package struct LeaseWaiters: Sendable {
    package struct Waiter: Hashable, Sendable {
        package var queues: [String]
        /// If empty, any type matches.
        package var types: [String]
        /// The most jobs that the worker takes at once.
        package var max: Int
        /// When it began to wait.
        package var since: MonotonicTime
        /// The number of nodes that the worker waits on. `nodeIndex` is this node's index among them.
        package var nodes: Int
        package var nodeIndex: Int

        package init(
            queues: [String], types: [String] = [], max: Int = 1, since: MonotonicTime, nodes: Int = 1,
            nodeIndex: Int = 0
        ) {
            self.queues = queues
            self.types = types
            self.max = max
            self.since = since
            self.nodes = nodes
            self.nodeIndex = nodeIndex
        }
    }

    private struct Slot: Sendable {
        let waiter: Waiter
        /// A lease request for this worker is in progress.
        var isBusy = true
        /// Matching jobs became ready while the worker was busy, so it must look again.
        var isCalled = false
        /// The jobs that the worker was woken for. No other worker is woken for them.
        var claim: ReadyJobs?
    }

    private struct Ticket: Comparable, Sendable {
        let since: MonotonicTime
        let id: UInt64

        static func < (left: Ticket, right: Ticket) -> Bool { (left.since, left.id) < (right.since, right.id) }
    }

    private var slots: [UInt64: Slot] = [:]
    /// The waiters of each queue, oldest first.
    private var lines: [String: Deque<Ticket>] = [:]

    /// The most workers that may wait here. Any further worker is told that there are no jobs.
    package static let waitersMax = 100_000

    package init() {}

    package var isFull: Bool { slots.count >= Self.waitersMax }

    /// Workers that wait for jobs of a queue.
    package func count(of queue: String) -> Int { lines[queue]?.count ?? 0 }

    /// The queues that have waiters, sorted by name.
    package var queues: [String] { lines.keys.sorted() }
}

extension LeaseWaiters {
    /// Adds a worker to the line. The caller then looks for jobs, and calls `wait` if there are none. This order
    /// ensures that a job which becomes ready during the search is not missed.
    package mutating func enter(_ id: UInt64, _ waiter: Waiter) {
        precondition(slots[id] == nil, "waiter \(id) enters twice")
        slots[id] = Slot(waiter: waiter)
        let ticket = Ticket(since: waiter.since, id: id)
        for queue in Set(waiter.queues) {
            let nodeIndex = Self.insertionIndex(of: ticket, in: lines[queue] ?? [])
            lines[queue, default: []].insert(ticket, at: nodeIndex)
        }
    }

    /// Notes that no jobs were found. Returns true if some became ready meanwhile, so the caller must look again.
    package mutating func wait(_ id: UInt64) -> Bool {
        guard let slot = slots[id] else { return false }
        slots[id]?.isBusy = slot.isCalled
        slots[id]?.isCalled = false
        slots[id]?.claim = nil
        return slot.isCalled
    }

    /// Returns the jobs that the worker was woken for. The caller must wake others for them, since `leave` will not.
    package mutating func takeClaim(of id: UInt64) -> ReadyJobs? {
        defer { slots[id]?.claim = nil }
        return slots[id]?.claim
    }

    /// Removes a worker that has received jobs or has gone. If it did not take all the jobs that it was woken for,
    /// returns the workers to wake instead.
    @discardableResult
    package mutating func leave(_ id: UInt64, with taken: [LeasedJob] = []) -> [UInt64] {
        guard let slot = slots.removeValue(forKey: id) else { return [] }
        let ticket = Ticket(since: slot.waiter.since, id: id)
        for queue in Set(slot.waiter.queues) {
            guard var line = lines[queue] else { continue }
            lines[queue] = nil
            let nodeIndex = Self.insertionIndex(of: ticket, in: line)
            if nodeIndex < line.count, line[nodeIndex] == ticket { line.remove(at: nodeIndex) }
            if !line.isEmpty { lines[queue] = line }
        }

        guard var claim = slot.claim else { return [] }
        claim.count -= taken.count { $0.queue == claim.queue && $0.type == claim.type }
        return wake([claim])
    }

    /// Returns the workers for which the caller should try to lease these newly ready jobs.
    package mutating func wake(_ ready: [ReadyJobs]) -> [UInt64] {
        var woken: [UInt64] = []
        for jobs in ready {
            guard !jobs.isAny else {
                woken += wakeAll(of: jobs.queue)
                continue
            }
            var left = jobs.count
            while left > 0, let id = next(for: jobs) {
                let count = min(left, slots[id]?.waiter.max ?? left)
                slots[id]?.isBusy = true
                slots[id]?.claim = ReadyJobs(queue: jobs.queue, type: jobs.type, count: count)
                left -= count
                woken.append(id)
            }
        }
        return woken
    }

    /// Wakes all workers of a queue that may have jobs of any type. Returns those that were not already busy.
    package mutating func wakeAll(of queue: String) -> [UInt64] { call((lines[queue] ?? []).map(\.id)) }

    /// Tells these workers to look again. Returns those that were not already busy.
    package mutating func call(_ ids: [UInt64]) -> [UInt64] {
        ids.filter { id in
            guard let wasBusy = slots[id]?.isBusy else { return false }
            if wasBusy { slots[id]?.isCalled = true } else { slots[id]?.isBusy = true }
            return !wasBusy
        }
    }

    /// The worker that `wake` would choose first for these jobs.
    package func firstIdle(for jobs: ReadyJobs) -> UInt64? { firstIdle(for: jobs) { _ in } }

    /// Returns the next idle worker that accepts these jobs. Busy ones on the way are told to look again.
    private mutating func next(for jobs: ReadyJobs) -> UInt64? {
        var busy: [UInt64] = []
        let idle = firstIdle(for: jobs) { busy.append($0) }
        for id in busy { slots[id]?.isCalled = true }
        return idle
    }

    private func firstIdle(for jobs: ReadyJobs, passing passBusy: (UInt64) -> Void) -> UInt64? {
        guard let line = lines[jobs.queue], let first = slots[line[0].id]?.waiter else { return nil }
        let start = first.nodes > 1 ? first.nodeIndex * line.count / first.nodes : 0
        for offset in line.indices {
            let id = line[(start + offset) % line.count].id
            guard let slot = slots[id], slot.waiter.types.isEmpty || slot.waiter.types.contains(jobs.type) else {
                continue
            }
            if !slot.isBusy { return id }
            passBusy(id)
        }
        return nil
    }

    private static func insertionIndex(of ticket: Ticket, in line: Deque<Ticket>) -> Int {
        line.partitioningIndex { $0 >= ticket }
    }
}
