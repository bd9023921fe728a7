import Cluster
package import Reactor
package import Settings

/// The addresses that a node listens on, from the host and ports of its settings.
///
/// A roster's host is what the other nodes use, and this node's own resolver may say something else: the installers of
/// Debian and Ubuntu map a machine's own name to 127.0.1.1, and people add it to the line of localhost. A node that
/// listened there would be ready, and no other machine could reach it. So where the name means loopback on this machine
/// alone, the node listens on all addresses of the machine.
package struct ListeningAddresses {
    package let http: SocketAddress
    package let resp: SocketAddress
    /// Nil: the node has no peers.
    package let peer: SocketAddress?
    /// The roster's host, if it is a loopback address on this machine alone.
    package let ownName: (host: String, address: String)?
    /// The roster's host, if it is a name or the node listens elsewhere.
    private let name: String?

    /// What Debian's installer gives a machine's own name.
    private static let ownAddress = "127.0.1.1"
    private static let everyAddress = "0.0.0.0"

    /// Asks the system's resolver, which may take seconds: not on a loop.
    package init(of settings: NodeSettings) throws {
        if let listen = settings.listen, let own = settings.ownNode {
            self.http = try SocketAddress(host: listen, port: UInt16(own.http))
            self.resp = try SocketAddress(host: listen, port: UInt16(own.resp))
            self.peer = try SocketAddress(host: listen, port: UInt16(own.peer))
            (ownName, name) = (nil, own.host.contains(":") ? "[\(own.host)]" : own.host)
            return
        }
        let http = try SocketAddress(resolving: settings.http)
        let resp = try SocketAddress(resolving: settings.resp)
        let peer = try settings.ownNode.map { try SocketAddress(resolving: $0.peerAddress) }
        name = settings.ownNode.map(\.host).flatMap { SocketAddress.isNumeric(host: $0) ? nil : $0 }
        guard let own = settings.ownNode, let peer, Self.isLoopbackHereAlone(own, at: peer, in: settings.roster) else {
            (self.http, self.resp, self.peer, ownName) = (http, resp, peer, nil)
            return
        }
        self.http = try SocketAddress(host: Self.everyAddress, port: http.port)
        self.resp = try SocketAddress(host: Self.everyAddress, port: resp.port)
        self.peer = try SocketAddress(host: Self.everyAddress, port: peer.port)
        ownName = (own.host, peer.host)
    }

    private static func isLoopbackHereAlone(_ own: RosterNode, at address: SocketAddress, in roster: [RosterNode])
        -> Bool
    {
        guard address.isLoopback, !own.isLoopback else { return false }
        let others = roster.filter { $0.host != own.host }
        guard address.host != ownAddress else { return !others.isEmpty }
        // Names of one machine, as in a developer's hosts file, are all loopback.
        return others.contains { other in
            (try? SocketAddress(resolving: other.peerAddress)).map { !$0.isLoopback } ?? false
        }
    }

    /// `address` as clients and other nodes are told of it. They know a node by the name in the roster, and so does its
    /// certificate: a client of clusters that was given the address would refuse to connect.
    package func announced(_ address: SocketAddress) -> String {
        name.map { "\($0):\(address.port)" } ?? address.description
    }
}
