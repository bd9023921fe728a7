import Cluster
import JobEngine
import Reactor

/// The leader of one ordered queue: the shipping `LeaseWaiters` and `GrantedLeases`, above a naive partition. Jobs are
/// numbered from 1, and each waits for the one before it. Leases never expire.
struct LeaseLeader {
    static let queue = "q"

    private(set) var enqueued: UInt64 = 0
    private(set) var completed: UInt64 = 0
    private var leased: UInt64 = 0
    /// By request, the job that it was granted.
    private var outcomes: [UInt64: UInt64] = [:]
    private var waiting: Set<UInt64> = []
    private var waiters = LeaseWaiters()
    private var granted = GrantedLeases()
    private let mutant: Mutant?
    /// The answers to send. Job 0 means none.
    var answers: [(request: UInt64, job: UInt64)] = []

    init(_ mutant: Mutant?) { self.mutant = mutant }

    mutating func enqueue(at now: MonotonicTime) {
        enqueued += 1
        if enqueued == completed + 1 { wake(at: now) }
    }

    mutating func complete(_ job: UInt64, request: UInt64, at now: MonotonicTime) {
        answers.append((request, 0))
        guard job > completed else { return }
        completed = job
        if enqueued > completed { wake(at: now) }
    }

    mutating func lease(_ request: UInt64, at now: MonotonicTime) {
        guard !waiting.contains(request) else { return }
        let part = LeaseCall.Part(JobFiles.partition, LeaseRequest(queues: [Self.queue]))
        let call = LeaseCall(id: WriteID(high: 1, low: request), waits: true, parts: [part])
        if (granted.repetition(of: call, at: now) ?? call).waits {
            waiting.insert(request)
            waiters.enter(request, LeaseWaiters.Waiter(queues: [Self.queue], since: now))
        }
        leaseIfReady(request, at: now)
    }

    private mutating func wake(at now: MonotonicTime) {
        for request in waiters.wake([ReadyJobs(queue: Self.queue, type: "t", count: 1)]) {
            leaseIfReady(request, at: now)
        }
    }

    private mutating func leaseIfReady(_ request: UInt64, at now: MonotonicTime) {
        if outcomes[request] == nil, leased == completed, leased < enqueued {
            leased += 1
            outcomes[request] = leased
        }
        _ = waiters.wait(request)
        guard let job = outcomes[request], job > completed else {
            if !waiting.contains(request) { answers.append((request, 0)) }
            return
        }

        if mutant != .forgetGrants { granted.note(WriteID(high: 1, low: request), in: JobFiles.partition, at: now) }
        waiting.remove(request)
        waiters.leave(request)
        answers.append((request, job))
    }
}
