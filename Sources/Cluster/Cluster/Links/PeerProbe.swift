package import Reactor

/// Finds out whether other nodes would accept this one, without joining them.
///
/// It dials as a node does, which tests the route and the secret. Its HELLO then offers a version that no node speaks.
/// Peers check the cluster's name before the version, so being refused for the version is the good outcome.
package final class PeerProbe: @unchecked Sendable {
    // Used on its loop only.

    /// The outcomes so far, by node index. A nil outcome means that the node would accept this one.
    package private(set) var outcomes: [Int: LinkObstacle?] = [:]
    private let hello: Hello
    private var links: PeerLinks?

    /// Dials all `nodes` at once. Call on `loop`.
    package init(loop: EventLoop, own: NodeID, cluster: String, secrets: [String]?, nodes: [RosterNode]) throws {
        hello = Hello(
            versions: Hello.probeVersions, cluster: cluster,
            identity: PeerIdentity(id: own, uid: NodeUID(high: 0, low: 1), boot: BootID(rawValue: 1)), kind: .control,
            round: 0, roster: RosterVersion(generation: 0, hash: 0))
        links = try PeerLinks(loop: loop, claim: nil, secrets: secrets, own: own) { [weak self] in self?.step($0) }
        for (index, node) in nodes.enumerated() { links?.dial(ConnectionID(rawValue: UInt64(2 * index + 1)), node) }
    }

    package func close() { links?.close() }

    private func step(_ input: LinkInput) {
        switch input {
        case .connected(let id): links?.perform(.write(id, hello.frame, class: .request))
        case .dialFailed(let id, let failure): finish(id, .dial(failure))
        case .closed(let id, _): finish(id, .closedUnheard)
        case .received(let id, let frame):
            let reason = GoodbyeReason(frame)
            let rejection = LinkRejection(
                reason: reason, isByPeer: true, detail: "refused by the peer: \(reason.explanation)")
            finish(id, reason == .version ? nil : .rejection(rejection))
        case .accepted, .undelivered, .outdated, .tick: break
        }
    }

    private func finish(_ id: ConnectionID, _ obstacle: LinkObstacle?) {
        outcomes.updateValue(obstacle, forKey: Int(id.rawValue / 2))
        links?.perform(.close(id, afterWriting: false))
    }
}

extension Hello {
    static let probeVersions: ClosedRange<UInt16> = 0...0
}
