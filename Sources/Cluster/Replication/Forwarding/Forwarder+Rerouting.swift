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
                if isLongUnderWay(request) {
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
                if !isLongUnderWay(request) { handleResult(request, .reroute) }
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
    /// stay where they are (Cache rule 39).
    package func routesChanged(_ partitions: [PartitionID]) {
        guard slots.count > 0 else { return }
        withInput {
            let changed = Set(partitions)
            for request in slots.all(where: { $0.isOwn && changed.contains($0.head.partition) }) {
                guard case .sent(let peer) = request.state else { continue }
                switch route(request) {
                case .forward(let nodes) where nodes.contains(peer): break
                case .wait, .full: break
                case .execute, .forward: if !request.work.isHeavy { park(request) }
                }
            }
            for partition in partitions { retry(partition, at: now) }
        }
    }

    private func isLongUnderWay(_ request: Request) -> Bool {
        now > request.sentAt + Limits.heavyTime && request.work.isHeavy
    }
}
