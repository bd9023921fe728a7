import Cluster
import DequeModule
import Reactor

// Requests that wait for a primary, a load or a silent log (durable rules: hang-ups, silence).
//
// A silent primary turns every change away unrun, and the change waits at its client's node. It has run nowhere, so its
// deadline can move with the clock, and its client can still call it off by hanging up.
extension Forwarder {
    struct Silence {
        /// When a primary last turned a change away.
        var heardAt: MonotonicTime
        /// Until then no change is sent. Sending all of them at each retry would flood the link.
        var probeAt: MonotonicTime

        static let probeInterval = Interval.milliseconds(100)
        /// A silence that no primary has confirmed for this long is over.
        static let memoryTime = Interval.seconds(1)
    }

    // MARK: Hang-ups

    /// Ends a request whose client has gone, in place of its next try. Returns whether it did.
    func dropIfClientHasGone(_ request: Request) -> Bool {
        guard let client = request.client else { return false }
        var since = request.outageSince
        if request.state == .parked, let queue = parked[request.head.partition]?.outageSince {
            since = min(since, max(queue, request.parkedAt))
        }
        guard client.dropIfGone(afterWaiting: now.since(since)) else { return false }
        finish(request, .unanswered(mayStand: request.mayStand))
        return true
    }

    /// Parks a request that has no route. A database that is served only has a backlog, which is no outage.
    func parkWithoutRoute(_ request: Request) {
        let partition = request.head.partition
        guard partition.isDurable, replicas.durableAccess(of: partition) != .unserved else {
            return parkForOutage(request)
        }
        parkAndRetry(request)
        parked[partition]?.outageSince = .never
    }

    private func parkForOutage(_ request: Request) {
        let partition = request.head.partition
        parkAndRetry(request)
        request.outageSince = min(request.outageSince, now)
        if parked[partition]?.outageSince == .never { parked[partition]?.outageSince = now }
    }

    // MARK: Silence

    func isSilent(_ partition: PartitionID) -> Bool {
        !silences.isEmpty && silences[partition].map { now < $0.heardAt + Silence.memoryTime } == true
    }

    /// Whether a request may begin although others are parked, because those only wait for a silent log.
    func passesSilence(_ request: Request) -> Bool {
        (request.head.isRead || !request.isOwn) && isSilent(request.head.partition)
    }

    /// Turns a change of a durable database away, or parks it, while the log is silent. Returns whether it did.
    func yieldsToSilence(_ change: Request, _ route: ReplicaRoute) -> Bool {
        let head = change.head
        guard case .forward = route else {
            // A change that has run here already goes on to wait for its record.
            guard replicas.durableAccess(of: head.partition) == .silent,
                replicas.isUnknown(head.id, issuedAt: head.issuedAt, head.partition)
            else { return false }
            handleResult(change, .refused(.logSilent))
            return true
        }

        guard change.isOwn, isSilent(head.partition) else { return false }
        if now < silences[head.partition]?.probeAt ?? .zero {
            parkForOutage(change)
            return true
        }
        silences[head.partition]?.probeAt = now + Silence.probeInterval
        return false
    }

    /// A primary has turned a client's change away.
    func handleSilence(of change: Request) {
        if case .sent = change.state { change.tries -= 1 }
        silences[change.head.partition] = Silence(heardAt: now, probeAt: now + Silence.probeInterval)
        parkForOutage(change)
    }

    /// A change was stored, so the others need not wait for their turn as a probe.
    func endSilence(of partition: PartitionID) {
        if silences.removeValue(forKey: partition) != nil { retry(partition, at: now) }
    }

    /// Begins the parked requests that need not wait for the change at the front.
    func resumePastSilence(_ partition: PartitionID) {
        guard isSilent(partition), let requests = parked[partition]?.requests else { return }
        for request in requests.filter(passesSilence) where request.state == .parked {
            dispatch(request)
            if request.state == .parked { return }
        }
    }

    /// Gives the requests of patient clients their whole time again, unless a try may have run.
    func renewSilencedRequests() {
        for partition in silences.keys where isSilent(partition) {
            for request in parked[partition]?.requests ?? [] where request.isOwn && !request.mayStand {
                let hasPatience = replicas.isAlone || now < request.begunAt + request.head.patience
                if request.head.patience > .zero, hasPatience { request.renew(at: now, wall: wall) }
            }
        }
    }
}
