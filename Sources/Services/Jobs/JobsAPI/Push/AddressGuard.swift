import Reactor

/// Decides which addresses a push may connect to. Without it, anybody who can publish a job could reach the private
/// network. It is asked as each socket opens, so odd spellings and changing DNS answers cannot get past it.
struct AddressGuard: Sendable {
    /// `jobs.push.allow`.
    var allowed: [IPNetwork] = []
    /// The addresses and ports of the cluster's nodes. No setting can allow these.
    var nodes: [SocketAddress] = []
    /// This node's own ports, which are refused on loopback too.
    var ownPorts: Set<UInt16> = []

    static let loopback = networks("127.0.0.0/8", "::1")
    /// Linux connects these to loopback.
    private static let unspecified = networks("0.0.0.0", "::")
    /// The IANA registries of special-purpose addresses, and multicast.
    private static let special = networks(
        "0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.0.0.0/24",
        "192.0.2.0/24", "192.88.99.0/24", "192.168.0.0/16", "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24",
        "224.0.0.0/3", "2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20")
    private static let unicast = networks("0.0.0.0/0", "2000::/3")
    private static let nat64 = networks("64:ff9b::/96")

    /// Returns the reason for refusing the address, with any remedy, or nil if it is allowed.
    func objection(to address: SocketAddress) -> String? {
        // NAT64 leads to the IPv4 address in the last 32 bits.
        let bits = Self.nat64.contain(address.bits) ? 0xFFFF << 32 | address.bits & 0xFFFF_FFFF : address.bits
        let isLocal = Self.loopback.contain(bits) || Self.unspecified.contain(bits)
        if (isLocal && ownPorts.contains(address.port))
            || nodes.contains(where: { $0.bits == bits && $0.port == address.port })
        {
            return "\(address) is a port of the cluster itself, which is never called"
        }
        guard !allowed.contain(bits), !Self.unicast.contain(bits) || Self.special.contain(bits) else { return nil }
        return "\(address.host) is not a public address: add it to jobs.push.allow"
    }

    private static func networks(_ texts: String...) -> [IPNetwork] {
        texts.map { text in
            guard let network = IPNetwork(text) else { preconditionFailure("\(text) is no network") }
            return network
        }
    }
}

extension [IPNetwork] {
    fileprivate func contain(_ address: UInt128) -> Bool { contains { $0.contains(address) } }
}
