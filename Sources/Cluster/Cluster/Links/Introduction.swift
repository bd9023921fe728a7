import Reactor

/// The end of a dialler's HELLO, for a receiver whose roster is too old to list the dialler. With it, the receiver can
/// link to the dialler for long enough to fetch the newer roster.
package struct Introduction: Hashable, Sendable {
    /// The dialler's entry in its roster, without zone and weight.
    package let sender: RosterNode
    /// The hash of the receiver's address in that roster. Two whole addresses might not fit into a HELLO.
    private let addressHash: UInt64

    package init(of sender: RosterNode, to receiver: RosterNode) {
        self.sender = RosterNode(
            id: sender.id, host: sender.host, peer: sender.peer, http: sender.http, resp: sender.resp)
        addressHash = Self.hashAddress(of: receiver)
    }

    /// Whether the sender's roster has this node at its address. That of a copy of the cluster has another.
    func isMeant(for node: RosterNode) -> Bool { addressHash == Self.hashAddress(of: node) }

    private static func hashAddress(of node: RosterNode) -> UInt64 {
        let address = node.peerAddress
        return XXH3.hash(address.utf8.span, seed: 0)
    }

    func write(to writer: inout WireWriter) {
        writer.append(addressHash)
        writer.append(UInt8(sender.host.utf8.count))
        writer.append(raw: Array(sender.host.utf8))
        for port in [sender.peer, sender.http, sender.resp] { writer.append(UInt16(port)) }
    }

    init(of id: NodeID, reading reader: inout WireReader) throws(WireError) {
        addressHash = try reader.number()
        let length = Int(try reader.number(UInt8.self))
        guard 1...RosterNode.hostLengthMax ~= length,
            let host = String(validating: try reader.raw(length), as: UTF8.self)
        else { throw .invalid }
        var ports: [Int] = []
        for _ in 0..<3 { ports.append(Int(try reader.number(UInt16.self))) }
        guard ports.allSatisfy(RosterNode.ports.contains) else { throw .invalid }
        sender = RosterNode(id: id, host: host, peer: ports[0], http: ports[1], resp: ports[2])
    }
}
