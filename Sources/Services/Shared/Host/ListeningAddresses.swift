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
    /// Nil if the node has no peers.
    package let peer: SocketAddress?
    /// Further addresses of the roster's host that this machine has. The same ports are opened there.
    package private(set) var otherHosts: [String] = []
    /// Addresses of the roster's host that this machine lacks, although it has others.
    package private(set) var foreignHosts: [String] = []
    /// The node listens on every IPv4 address, and opens the same ports at every IPv6 address.
    package private(set) var includesIPv6 = false
    /// The roster's host, if it is a loopback address on this machine alone.
    package let ownName: (host: String, address: String)?
    /// The roster's host, if it is a name or the node listens elsewhere.
    private let name: String?
    private let isInsecure: Bool

    /// The address that Debian's installer assigns to the machine's hostname.
    private static let ownAddress = "127.0.1.1"
    private static let everyAddress = "0.0.0.0"

    /// Calls the system's resolver, which may block for seconds, so never call it on a loop.
    package init(of settings: NodeSettings) throws {
        isInsecure = settings.insecure
        if let listen = settings.listen, let own = settings.ownNode {
            self.http = try SocketAddress(host: listen, port: UInt16(own.http))
            self.resp = try SocketAddress(host: listen, port: UInt16(own.resp))
            self.peer = try SocketAddress(host: listen, port: UInt16(own.peer))
            ownName = nil
            name = own.host.contains(":") ? "[\(own.host)]" : own.host
            includesIPv6 = listen == Self.everyAddress && Self.mayOpenIPv6(settings)
            return
        }

        name = settings.ownNode.map(\.host).flatMap { SocketAddress.isNumeric(host: $0) ? nil : $0 }
        guard let own = settings.ownNode else {
            http = try SocketAddress.resolve(settings.http)[0]
            resp = try SocketAddress.resolve(settings.resp)[0]
            peer = nil
            ownName = nil
            return
        }

        let all = try SocketAddress.resolve(own.peerAddress)
        let local = all.filter(\.isLocal).map(\.host)
        let hidden = all.first { Self.isLoopbackHereAlone(own, at: $0, in: settings.roster) }
        // If no address is local, use the first, so that binding it reports the error.
        let host = hidden == nil ? local.first ?? all[0].host : Self.everyAddress
        http = try SocketAddress(host: host, port: UInt16(own.http))
        resp = try SocketAddress(host: host, port: UInt16(own.resp))
        peer = try SocketAddress(host: host, port: UInt16(own.peer))
        ownName = hidden.map { (own.host, $0.host) }
        includesIPv6 = hidden != nil && Self.mayOpenIPv6(settings)

        guard hidden == nil, !local.isEmpty else { return }
        otherHosts = Array(local.dropFirst())
        foreignHosts = all.map(\.host).filter { !local.contains($0) }
    }

    /// A node without tokens or a secret relies on a firewall, which may cover only IPv4. So it opens IPv6 only if the
    /// roster uses that.
    private static func mayOpenIPv6(_ settings: NodeSettings) -> Bool {
        guard settings.insecure, settings.tokensFile == nil || settings.secretFile == nil else { return true }
        return settings.roster.contains { node in
            (try? SocketAddress.resolve(node.peerAddress))?.contains { $0.host.contains(":") } ?? false
        }
    }

    /// Claims the port of `address` at every address that the node listens on.
    package func claim(_ address: SocketAddress) throws -> PortClaim {
        let mayBePublic = !address.isLoopback || !otherHosts.isEmpty
        return try PortClaim(
            address, alsoAt: otherHosts, alsoIPv6: includesIPv6, guardsPublic: mayBePublic && !isInsecure)
    }

    /// The hosts of `http`, `resp` and `otherHosts`.
    package var hosts: [String] { [http.host, resp.host] + otherHosts }

    package var all: [SocketAddress] { [http, resp, peer].compactMap(\.self) }

    private static func isLoopbackHereAlone(_ own: RosterNode, at address: SocketAddress, in roster: [RosterNode])
        -> Bool
    {
        guard address.isLoopback, !own.isLoopback else { return false }
        let others = roster.filter { $0.host != own.host }
        guard address.host != ownAddress else { return !others.isEmpty }
        // If all names resolve to loopback, as in a developer's hosts file, the whole cluster is on this machine.
        return others.contains { other in
            (try? SocketAddress.resolve(other.peerAddress))?.contains { !$0.isLoopback } ?? false
        }
    }

    /// The form of `address` that is announced to clients and other nodes. It uses the roster's host name, because the
    /// certificate does too: a cluster client that was given the IP address would refuse to connect.
    package func announced(_ address: SocketAddress) -> String {
        name.map { "\($0):\(address.port)" } ?? address.description
    }
}
