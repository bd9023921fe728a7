import Cluster
import JobEngine
import Reactor

/// A lease request for queues that may have different leaders (job rule: several queues). Asks the leaders in queue
/// order, then waits at all of them. Used on the first loop.
///
/// A grant spends its queue's rate, even if the jobs are released. So while the search waits at several leaders, those
/// only say that they have jobs, and it asks them for a lease one at a time. A leader behind a relay
/// grants at once. The first grant wins, and the jobs of any other are released.
final class LeaseSearch {
    private let calls: JobForwarder
    /// When to stop waiting for jobs, or 0 if the search does not wait.
    private let deadline: MonotonicTime
    private let time: Interval
    private let loop: EventLoop
    /// In the order in which they are asked.
    private let parts: [LeaseCall.Part]
    /// The numbers of all calls made so far. Withdrawing a finished call is harmless.
    private var numbers: [UInt64] = []
    /// The number of shares that are waiting for jobs, or are in `announced`.
    private var waiting = 0
    /// The calls whose leaders have said that they have jobs. The first one's leader is being asked for a lease.
    private var announced: [LeaseCall] = []
    private var completion: ((JobReply) -> Void)?
    /// The outcome of a request that got no answer.
    private var failure: JobReply?
    /// True once any node has turned out to have no jobs.
    private var isAnswered = false

    /// `wait` is how long to wait for jobs, and `time` is the timeout for a node's answer.
    init(
        _ parts: [LeaseCall.Part], wait: Interval, time: Interval, _ calls: JobForwarder, loop: EventLoop,
        completion: @escaping (JobReply) -> Void
    ) {
        self.parts = parts
        self.calls = calls
        self.time = time
        self.loop = loop
        self.completion = completion
        deadline = wait > .zero ? loop.monotonicNow + wait : .zero
    }

    func start() {
        if deadline > .zero, byLeader(parts).count == 1 { waitForWork(parts) } else { tryParts(parts[...]) }
    }

    func withdraw() {
        completion = nil
        for number in numbers { calls.withdraw(number) }
        numbers = []
    }

    /// Ends a waiting search with no jobs, because the node is about to stop.
    func endWaiting() { if deadline > .zero { end(.answer(.leased([]))) } }

    private func end(_ reply: JobReply) {
        guard let completion else { return }
        withdraw()
        completion(reply)
    }

    /// Reports a failure only if no node answered, so that one unreachable node does not fail the whole request.
    private func endWithoutJobs() { end(isAnswered ? .answer(.leased([])) : failure ?? .answer(.leased([]))) }

    /// Asks for the first run of parts that share a leader, without waiting for jobs, then moves on to the rest.
    private func tryParts(_ rest: ArraySlice<LeaseCall.Part>) {
        guard completion != nil else { return }
        guard let first = rest.first else {
            return deadline > loop.monotonicNow ? waitForWork(parts) : endWithoutJobs()
        }
        let step = rest.prefix { mayShareCall(first, $0) }
        let call = LeaseCall(id: calls.makeRequestID(), waits: false, parts: Array(step))
        let number = calls.lease(call, time: time) { [self] reply in
            guard let reply else { return tryParts(rest) }
            handleReply(reply)
            tryParts(rest.dropFirst(step.count))
        }
        numbers.append(number)
    }

    /// Waits for jobs at all leaders at once.
    private func waitForWork(_ parts: [LeaseCall.Part]) {
        let shares = byLeader(parts)
        waiting += shares.count
        for (nodeIndex, share) in shares.enumerated() where completion != nil {
            var call = LeaseCall(
                id: calls.makeRequestID(), waits: true, nodes: UInt16(shares.count), nodeIndex: UInt16(nodeIndex),
                parts: share)
            call.onlyWatches = waiting > 1
            wait(call)
        }
    }

    private func wait(_ call: LeaseCall) {
        let number = calls.lease(call, time: deadline.since(loop.monotonicNow)) { [self] reply in
            guard case .answer(.hasReadyJobs) = reply else { return handleWaitReply(call.parts, reply) }
            announced.append(call)
            if announced.count == 1 { askAnnounced() }
        }
        numbers.append(number)
    }

    private func handleWaitReply(_ share: [LeaseCall.Part], _ reply: JobReply?) {
        waiting -= 1
        guard let reply else { return waitForWork(share) }
        if case .late = reply { isAnswered = true } else { handleReply(reply) }
        if waiting == 0 { endWithoutJobs() }
    }

    private func askAnnounced() {
        guard completion != nil, var watch = announced.first else { return }
        let call = LeaseCall(id: calls.makeRequestID(), waits: false, parts: watch.parts)
        let number = calls.lease(call, time: time) { [self] reply in
            // Another worker was faster, or the leader has failed.
            let findsNothing =
                switch reply {
                case .answer(.leased([])), .late, .unavailable: true
                default: false
                }
            if findsNothing, deadline > loop.monotonicNow {
                watch.id = calls.makeRequestID()
                wait(watch)
            } else {
                handleWaitReply(watch.parts, reply)
            }
            announced.removeFirst()
            askAnnounced()
        }
        numbers.append(number)
    }

    private func handleReply(_ reply: JobReply) {
        guard case .answer(.leased(let jobs)) = reply else {
            failure = failure ?? reply
            return
        }
        if jobs.isEmpty { isAnswered = true } else { end(reply) }
    }

    private func byLeader(_ parts: [LeaseCall.Part]) -> [[LeaseCall.Part]] {
        parts.reduce(into: []) { shares, part in
            guard let nodeIndex = shares.firstIndex(where: { mayShareCall($0[0], part) }) else {
                return shares.append([part])
            }
            shares[nodeIndex].append(part)
        }
    }

    /// A leader wakes a waiting call only for the types of its first part.
    private func mayShareCall(_ one: LeaseCall.Part, _ other: LeaseCall.Part) -> Bool {
        guard one.request.types == other.request.types else { return false }
        let leader = calls.leader(of: one.partition)
        return one.partition == other.partition || (leader != nil && leader == calls.leader(of: other.partition))
    }
}

extension LeaseRequest {
    /// The queues in their given order. Consecutive queues of the same partition share a part.
    func parts(by partition: (String) -> JobPartitionID) -> [LeaseCall.Part] {
        var empty = self
        empty.queues = []
        var parts: [LeaseCall.Part] = []
        for queue in queues {
            if parts.last?.partition != partition(queue) { parts.append(LeaseCall.Part(partition(queue), empty)) }
            parts[parts.count - 1].request.queues.append(queue)
        }
        return parts
    }
}
