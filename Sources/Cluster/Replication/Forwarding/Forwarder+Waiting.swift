import Cluster
import DequeModule
import Reactor

// Requests that wait: parked behind their partition or the `RecordBudget`, or held back for a congested peer.
extension Forwarder {
    struct Queue {
        /// Sorted by request number.
        var requests: Deque<Request> = []
        /// When to dispatch the first request again. `.never` if no retry is scheduled.
        var retryAt = MonotonicTime.never
        /// Since when its first request has waited for a primary, a load or a silent log.
        var outageSince = MonotonicTime.never

        /// Uses a binary search, since thousands may come back in front of thousands.
        mutating func insert(_ request: Request) {
            requests.insert(request, at: requests.partitioningIndex { $0.number >= request.number })
        }
    }

    /// Changes a request's state, and keeps `parked`, `readsAway`, `line`, `records` and its deadline in step with it.
    func move(_ request: Request, to state: State) {
        let partition = request.head.partition
        if case .parked = request.state {
            if let index = parked[partition]?.requests.firstIndex(where: { $0 === request }) {
                parked[partition]?.requests.remove(at: index)
            }
            if parked[partition]?.requests.isEmpty == true { parked[partition] = nil }
        }
        if !request.traits.isChange, let key = request.cacheKey {
            let slot = Int(partition.rawValue)
            if request.state.isAway, let index = readsAway[slot].firstIndex(of: key) {
                readsAway[slot].swapAt(index, readsAway[slot].count - 1)
                readsAway[slot].removeLast()
                if state == .finished, !isIdle(partition) { retry(partition, at: now) }
            }
            if state.isAway { readsAway[slot].append(key) }
        }
        if request.isInLine {
            if request.state.isAway { line.noteBack(request) }
            if state.isAway { line.noteSent(request) }
        }
        if request.recordBytes > 0 { releaseRecord(of: request) }
        request.state = state
        guard !request.hasBegun, state != .parked else { return }
        request.hasBegun = true
        // A change is retried only for as long as its outcome is remembered.
        guard request.traits.isChange, request.deadline > now + ForwardDeadline.changeTimeMax else { return }
        request.cut = request.deadline.since(now) - ForwardDeadline.changeTimeMax
        request.deadline -= request.cut
    }

    func park(_ request: Request) {
        guard request.state != .parked else { return }
        if case .sent = request.state { request.outageSince = min(request.outageSince, request.sentAt) }
        move(request, to: .parked)
        request.parkedAt = now
        request.arrival = request.arrival ?? replicas.inputMoment
        parked[request.head.partition, default: Queue()].insert(request)
    }

    func parkAndRetry(_ request: Request) {
        park(request)
        retry(request.head.partition, at: now + Limits.retryTime)
    }

    func retry(_ partition: PartitionID, at time: MonotonicTime) {
        guard let retryAt = parked[partition]?.retryAt else { return }
        parked[partition]?.retryAt = min(retryAt, time)
        nextRetryAt = min(nextRetryAt, time)
    }

    func resumeParked() {
        for partition in parked.compactMap({ $0.value.retryAt <= now ? $0.key : nil }).sorted() {
            parked[partition]?.retryAt = .never
            resume(partition)
        }
        nextRetryAt = parked.values.reduce(.never) { min($0, $1.retryAt) }
    }

    func resume(_ partition: PartitionID) {
        while let request = parked[partition]?.requests.first {
            if wasGivenUp(request) { finish(request, .stale) } else { dispatch(request) }
            if request.state == .parked { return resumePastSilence(partition) }
        }
    }

    /// Whether a client's change has been parked through a long stall, and has never been tried (cache rule: stalls).
    private func wasGivenUp(_ request: Request) -> Bool {
        request.isOwn && request.traits.isChange && !request.hasBegun && replicas.isStale(since: request.parkedAt)
    }

    /// Counts the record of a change, unless its write has already ended.
    func chargeRecord(of request: Request, bytes: Int) {
        guard request.state == .executing else { return }
        request.recordBytes += bytes
        request.committedAt = now
        records.charge(bytes)
    }

    func releaseRecord(of request: Request) {
        records.release(request.recordBytes)
        request.recordBytes = 0
    }

    func hasOldRecord(_ request: Request) -> Bool {
        request.recordBytes > 0 && now >= request.committedAt + RecordBudget.timeMax
    }

    func resumeHeldReads() {
        let reads = heldReads
        heldReads = []
        for request in reads where request.state == .executing {
            switch route(request) {
            case .execute: execute(request)
            case .forward, .wait, .full: parkAndRetry(request)
            }
        }
    }

    /// Whether a request has passed its deadline, or is a peer's and has been parked too long. A primary keeps requests
    /// that wait for its lease, its backlog or `records`, because later ones would overtake any that it handed back.
    func isOverdue(_ request: Request) -> Bool {
        guard now < request.deadline else { return request.state != .answered && !awaitsFate(request) }
        guard !request.isOwn, request.state == .parked else { return false }
        let time = now.since(request.parkedAt)
        guard time >= Limits.parkTime else { return time >= Limits.retryTime && isStranded(request) }
        let partition = request.head.partition
        guard !partition.isDurable else {
            return replicas.route(partition.home, isRead: false, hops: 0) != .execute || awaitsLoadUnrun(request)
        }
        guard route(request) == .execute else { return true }
        return !records.holdsBack(partition) && replicas.cacheAccess(of: partition, since: request.arrival) != .soon
    }

    /// Such a request goes back, because only its client's node can see that client hang up. The previous release
    /// does not look, and has no `ReadLine` to put its reads in order again.
    private func awaitsLoadUnrun(_ request: Request) -> Bool {
        !request.hasBegun && replicas.durableAccess(of: request.head.partition) == .unserved
            && request.origin.flatMap { peers[$0.peer] }?.speaksLatest == true
    }

    /// Whether a request is past its deadline only because its try waits for the log (durable rule: patience). A pop
    /// that failed now would still be stored, and its item would be lost.
    private func awaitsFate(_ request: Request) -> Bool {
        guard request.head.patience > .zero else { return false }
        return switch request.state {
        case .executing, .confirming: now < request.patienceEnd || replicas.isAlone
        case .sent(let peer): now < request.patienceEnd && peers[peer] != nil
        case .new, .parked, .answered, .finished: false
        }
    }

    /// Whether a request has used up its hops, and the primary is elsewhere. That happens when it reaches a successor
    /// ahead of the handover's record, and is relayed back to the former primary. Waiting there would not help it.
    private func isStranded(_ request: Request) -> Bool {
        guard Int(request.head.hops) >= PartitionReplica.hopsMax,
            case .forward = replicas.route(request.head.partition, isRead: request.head.isRead, hops: 0)
        else { return false }
        return true
    }
}
