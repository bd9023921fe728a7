package import Cluster
package import Raft

/// A reason why a drained node cannot be stopped yet, although it leads nothing.
package enum DrainObstacle: Hashable, Sendable, CustomStringConvertible {
    case unavailable(NodeID)
    case leaving(NodeID)
    case lagging(NodeID)
    /// These two nodes reach each other only through the drained one.
    case soleRelay(NodeID, NodeID)

    package var description: String {
        switch self {
        case .unavailable(let node): "\(node) is down, or cannot use its job file"
        case .leaving(let node): "\(node) is leaving too, or has a wrong clock or a hung disk"
        case .lagging(let node): "\(node) is catching up"
        case .soleRelay(let one, let other): "\(one) and \(other) reach each other only through this node"
        }
    }
}

extension JobPartitionView {
    /// Why the group could not confirm writes at once if `own` stopped (job rule: drain). A copy on a short disk
    /// counts, since it still takes entries.
    package func drainObstacles(of own: RaftMember) -> [DrainObstacle] {
        let others = members.voters.filter { $0 != own }
        let isNeeded = members.voters.contains(own) && !members.hasQuorum { $0 != own && obstacle(at: $0) == nil }
        let relayed = others.flatMap { voter in
            nodesCutOff(from: voter.id, without: own.id).map {
                DrainObstacle.soleRelay(min(voter.id, $0), max(voter.id, $0))
            }
        }
        return (isNeeded ? others.compactMap(obstacle) : []) + relayed
    }

    private func obstacle(at voter: RaftMember) -> DrainObstacle? {
        guard isOpen(voter) else { return .unavailable(voter.id) }
        guard report(of: voter.id)?.mayLead == true else { return .leaving(voter.id) }
        return lags(voter) ? .lagging(voter.id) : nil
    }

    /// The nodes that stay, and that would have no path to `node` (job rule: relays).
    private func nodesCutOff(from node: NodeID, without own: NodeID) -> [NodeID] {
        let staying = peers.keys.filter { $0 != own && report(of: $0)?.mayLead == true }
        guard staying.contains(node) else { return [] }
        return staying.filter { other in
            other != node && !areConnected(node, other)
                && !staying.contains {
                    $0 != node && $0 != other && areConnected($0, node) && areConnected($0, other)
                }
        }
    }

    private func areConnected(_ one: NodeID, _ other: NodeID) -> Bool {
        report(of: one)?.notes.unheard.contains(other) == false
            && report(of: other)?.notes.unheard.contains(one) == false
    }
}
