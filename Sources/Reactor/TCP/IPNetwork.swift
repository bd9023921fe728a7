import CLibuv

/// A range of IP addresses, such as `10.0.0.0/8`. IPv4 is kept in its IPv6-mapped form, so both spellings match.
package struct IPNetwork: Hashable, Sendable {
    private let bits: UInt128
    /// The prefix length, out of 128 bits.
    private let length: Int

    /// Text without a prefix length denotes a single address.
    package init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard let address = try? SocketAddress(host: parts[0], port: 0) else { return nil }
        let width = parts[0].contains(":") ? 128 : 32
        guard let length = parts.count == 1 ? width : Int(parts[1]), parts.count == 1 || "\(length)" == parts[1],
            0...width ~= length
        else { return nil }
        bits = address.bits
        self.length = length + 128 - width
    }

    package func contains(_ address: UInt128) -> Bool { (address ^ bits).leadingZeroBitCount >= length }
}

extension SocketAddress {
    /// The address as a number; IPv4 in its IPv6-mapped form.
    package var bits: UInt128 {
        unsafe withUnsafeBytes(of: storage) { bytes in
            guard Int32(storage.ss_family) == AF_INET6 else {
                let offset = MemoryLayout<sockaddr_in>.offset(of: \.sin_addr)!
                let address = unsafe UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
                return 0xFFFF << 32 | UInt128(address)
            }
            let offset = MemoryLayout<sockaddr_in6>.offset(of: \.sin6_addr)!
            return unsafe UInt128(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt128.self))
        }
    }
}
