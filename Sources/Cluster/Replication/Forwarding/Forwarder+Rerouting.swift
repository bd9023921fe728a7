package import Cluster
import Reactor

// Takes back requests whose link or route has changed.
extension Forwarder {
    /// A link to `peer` has broken, so requests sent there, or their answers, may be lost.
    package func handleLinkLost(_ peer: NodeID) {
        withInput {
            for request in slots.all(where: { $0.origin?.peer == peer }) where request.state != .finished {
                request.work.withdraw()
            }
            for request in slots.all(where: { $0.state == .sent(to: peer) }) {
                if isLongInFlight(request) {
                    finish(request, .unanswered(mayStand: request.mayStand))
                } else {
                    handleResult(request, .reroute)
                }
            }
        }
    }

    /// A link to `peer` has a new connection, so requests sent there may be lost. Heavy ones that were sent
    /// long ago are left to their deadline, because they may as well be running.
    package func handleReconnect(_ peer: NodeID) {
        withInput {
            for request in slots.all(where: { $0.state == .sent(to: peer) }) {
                if !isLongInFlight(request) { handleResult(request, .reroute) }
            }
        }
    }

    /// Reroutes requests that could not be sent to `peer`. The failed send does not count as a try.
    package func handleUnsent(_ numbers: [ForwardNumber], to peer: NodeID) {
        withInput {
            for number in numbers {
                guard let request = slots[number], request.state == .sent(to: peer) else { continue }
                request.tries -= 1
                handleResult(request, .reroute)
            }
        }
    }

    /// Takes back requests that were sent along an old route, before a new request can overtake them. Heavy requests
    /// stay where they are (cache rule: heavy commands).
    package func routesChanged(_ partitions: [PartitionID]) {
        guard slots.count > 0 else { return }
        withInput {
            takeBackRequests(of: Set(partitions))
            for partition in partitions { retry(partition, at: now) }
        }
    }

    /// Parks the requests that are at a peer which is no longer on their route. Returns whether there were any.
    @discardableResult
    func takeBackRequests(of partitions: Set<PartitionID>) -> Bool {
        let misplaced = slots.all { request in
            guard request.isOwn, partitions.contains(request.head.partition), case .sent(let peer) = request.state
            else { return false }
            return switch route(request) {
            case .forward(let nodes) where nodes.contains(peer): false
            case .wait, .full: false
            case .execute, .forward: !request.work.isHeavy && !stays(request, at: peer)
            }
        }
        misplaced.forEach(park)
        return !misplaced.isEmpty
    }

    /// Takes back the changes that have stayed with a peer which has now fallen silent.
    package func adopt(_ new: ForwardPeers) {
        guard new != peers else { return }
        peers = new
        routesChanged(DatabaseID.allDurable.compactMap(\.partition))
    }

    /// A change of a durable database stays with its old primary until that answers or hands it back
    /// (durable rule: long responses). A long answer takes the bulk link, so the handover overtakes it, and no cached
    /// reply could repeat it.
    private func stays(_ request: Request, at id: NodeID) -> Bool {
        guard request.head.partition.isDurable, request.mayChange, let peer = peers[id] else { return false }
        return !peer.isSuspect
    }

    /// Whether a peer's request for a durable database would be relayed to that same peer. It is handed back instead,
    /// because there it would be parked behind later changes that wait for it.
    func isReturning(_ request: Request, to next: NodeID?) -> Bool {
        request.head.partition.isDurable && next != nil && next == request.origin?.peer
    }

    private func isLongInFlight(_ request: Request) -> Bool {
        now > request.sentAt + Limits.heavyTime && request.work.isHeavy
    }
}
