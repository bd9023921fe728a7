import Cluster
import Reactor

// The order of one client's writes. A pause, a broken link or a new primary can hand one request back while later ones
// go on. So the primary checks the order itself, whatever way the requests took: see `WriteLine`.
extension Forwarder {
    /// The value of `RequestHead.after` for a client's request that is sent now.
    func predecessorToName(of request: Request) -> RequestHead.Predecessor? {
        guard let change = line.predecessor(of: request) else { return nil }
        return RequestHead.Predecessor(
            id: change.head.id, issuedAt: change.head.issuedAt, deadline: change.head.deadline - change.cut)
    }

    /// Runs the work, unless the change before it has yet to run.
    func runInOrder(_ request: Request) {
        if request.isOwn {
            // A solo replica keeps no cached replies, but the predecessor's state tells as much.
            if let change = line.predecessor(of: request), change.state != .executing {
                return change.state.isAway ? awaitPeers(request) : parkAndRetry(request)
            }
        } else if isEarly(request.head) {
            return finish(request, .answered(.early))
        }
        request.work.run(as: request.number)
    }

    /// A predecessor that is late or forgotten can never run here. Waiting for it would make the request late too, and
    /// so on down the line for ever.
    private func isEarly(_ head: RequestHead) -> Bool {
        guard let change = head.after, ForwardDeadline.allows(change.deadline, now: wall, hops: head.hops) else {
            return false
        }
        return replicas.isUnknown(change.id, issuedAt: change.issuedAt, head.partition)
    }

    /// Ends or parks a change that has come back, if later ones forbid another try now. Returns whether it did.
    func yieldsToLaterChanges(_ change: Request) -> Bool {
        // Usually a later confirmation means that this change ran too, and a retry fetches its cached reply. But a
        // primary may have passed it over as late or forgotten, and then no other may run it.
        if line.hasLaterConfirmed(than: change), !change.mayStand || now + 2 * ForwardDeadline.margin >= change.deadline
        {
            finish(change, .unanswered(mayStand: change.mayStand))
            return true
        }
        // Let the later ones come back first, or a steady stream on a slow link would keep bouncing.
        guard line.hasLaterAtPeer(than: change) else { return false }
        awaitPeers(change)
        return true
    }

    /// Parks a request until other changes of its line are back. A primary takes them back itself, since a peer could
    /// relay them to it, and they would be parked behind the request that waits for them.
    private func awaitPeers(_ request: Request) {
        parkAndRetry(request)
        let partition = request.head.partition
        if route(request) == .execute, takeBackRequests(of: [partition]) { retry(partition, at: now) }
    }

    func leaveLine(_ request: Request, _ ending: Ending) {
        if line.predecessor(of: request) != nil, case .answered(.done) = ending {
            line.noteOvertaker(request)
        }
        if request.isInLine { line.remove(request) }
    }
}
