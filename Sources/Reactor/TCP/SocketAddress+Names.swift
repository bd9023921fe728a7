import CLibuv
import Glibc

extension SocketAddress {
    /// Whether `host` is an IP address rather than a name.
    package static func isNumeric(host: String) -> Bool { (try? SocketAddress(host: host, port: 0)) != nil }

    /// Whether `host` is `0.0.0.0` or `::`. These wildcards cannot be used to reach the machine.
    package static func isUnspecified(host: String) -> Bool {
        guard let address = try? SocketAddress(host: host, port: 0), let plain = SocketAddress(storage: address.storage)
        else { return false }
        return plain.host == "0.0.0.0" || plain.host == "::"
    }

    /// Normalizes a host's spelling. Different names for the same host still differ.
    package static func canonical(host: String) -> String {
        let name = host.lowercased()
        let host = name == "localhost" ? "127.0.0.1" : name
        guard let address = try? SocketAddress(host: host, port: 0) else { return host }
        return SocketAddress(storage: address.storage)?.host ?? host
    }

    private static let addressesMax = 8

    /// Like `init(parsing:)`, but the host may also be a name. Returns its addresses, at least one, in the order that
    /// the system prefers. The resolver may take seconds, so do not call this on a loop.
    package static func resolve(_ text: String) throws -> [SocketAddress] {
        do {
            return [try SocketAddress(parsing: text)]
        } catch Failure.badHost {
            guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...]) else {
                throw Failure.noPort(text)
            }
            return try hosts(named: String(text[..<colon])).map { try SocketAddress(host: $0, port: port) }
        }
    }

    private static func hosts(named name: String) throws(Failure) -> [String] {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        guard unsafe getaddrinfo(name, nil, &hints, &list) == 0, let first = unsafe list else {
            throw .unknownName(name)
        }
        defer { unsafe freeaddrinfo(first) }
        var hosts: [String] = []
        while let item = unsafe list?.pointee, hosts.count < addressesMax {
            unsafe list = item.ai_next
            guard let source = unsafe item.ai_addr,
                let address = unsafe SocketAddress(raw: source, count: Int(item.ai_addrlen))
            else { continue }
            if !hosts.contains(address.host) { hosts.append(address.host) }
        }
        guard !hosts.isEmpty else { throw .badHost(name) }
        return hosts
    }
}
