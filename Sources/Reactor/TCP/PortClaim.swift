import CLibuv
import Glibc

/// An advisory lock on a listening address. It is held until the last listener that uses it has closed.
///
/// All loops of a node share one port through SO_REUSEPORT, which would let a second node of the same user join them
/// unnoticed. A plain bind detects existing listeners, but not another node that is starting: both binds succeed until
/// one of them listens. Binding without SO_REUSEADDR would detect it, but would block a restart while old connections
/// are in TIME_WAIT. So the lock is an abstract Unix socket named after the address. The kernel grants the name only
/// once per network namespace, like a port, and frees it however the process ends.
@safe
package final class PortClaim: Sendable {
    /// The address already has a listener, or is about to get one.
    package struct Taken: Error, CustomStringConvertible {
        package let address: SocketAddress
        /// The process id of the node that holds it, possibly this one. Nil if the holder is not a node.
        package let holder: Int32?

        package var description: String {
            switch holder {
            case nil: "cannot bind \(address): another process listens there"
            case getpid(): "cannot bind \(address): this node already listens there"
            case let holder?: "cannot bind \(address): the node of process \(holder) listens there"
            }
        }
    }

    /// If port 0 was requested, this has the port that the kernel chose.
    package let address: SocketAddress
    /// The same port at further addresses of this machine.
    let others: [PortClaim]
    /// The address is `::`, and leaves IPv4 to a claim on `0.0.0.0`.
    let isIPv6Only: Bool
    /// Why `::` was not claimed, although `alsoIPv6` asked for it.
    package let ipv6Error: (any Error)?
    /// Whether connections that arrive at a public address need TLS.
    package let guardsPublic: Bool
    /// The abstract Unix socket that holds the name.
    private let descriptor: Int32

    /// Port 0 needs retries, because another node may get the same port before either has claimed it.
    private static let attemptsMax = 16
    /// The backlog for connections that query the holder. They are never accepted.
    private static let backlog: Int32 = 128

    /// Claims `address` for this process. Throws `Taken`, or the error that prevented it.
    ///
    /// - Parameter alsoIPv6: also claim the port at every IPv6 address, if that is possible.
    package init(
        _ address: SocketAddress, alsoAt hosts: [String] = [], alsoIPv6: Bool = false, guardsPublic: Bool = false
    ) throws {
        self.guardsPublic = guardsPublic
        var others = try hosts.map { try PortClaim(SocketAddress(host: $0, port: address.port)) }
        do {
            if alsoIPv6 { others.append(try PortClaim(ipv6Port: address.port)) }
            ipv6Error = nil
        } catch {
            ipv6Error = error
        }
        self.others = others
        isIPv6Only = false
        (self.address, descriptor) = try Self.claimAddress(address, attempts: Self.attemptsMax)
    }

    private init(ipv6Port: UInt16) throws {
        others = []
        guardsPublic = false
        isIPv6Only = true
        ipv6Error = nil
        (address, descriptor) = try Self.claimAddress(
            SocketAddress(host: "::", port: ipv6Port), isIPv6Only: true, attempts: 1)
    }

    /// Whether a node has claimed `address`.
    package static func exists(on address: SocketAddress) -> Bool {
        guard let descriptor = try? makeSocket() else { return false }
        defer { close(descriptor) }
        // The holder accepts no connection, so its backlog may be full.
        return unsafe withName(of: address, { unsafe connect(descriptor, $0, $1) }) == 0 || errno == EAGAIN
    }

    static func bindFlags(isIPv6Only: Bool) -> UInt32 { isIPv6Only ? UV_TCP_IPV6ONLY.rawValue : 0 }

    private static func claimAddress(_ address: SocketAddress, isIPv6Only: Bool = false, attempts: Int) throws
        -> (SocketAddress, Int32)
    {
        let bound = try bindOnce(address, flags: bindFlags(isIPv6Only: isIPv6Only))
        do {
            return (bound, try takeName(of: bound))
        } catch let taken as Taken {
            guard address.port == 0, attempts > 1 else { throw taken }
            return try claimAddress(address, attempts: attempts - 1)
        }
    }

    deinit { close(descriptor) }

    // MARK: The port

    /// Checks with a plain bind that `address` has no listener, and returns it with its actual port.
    private static func bindOnce(_ address: SocketAddress, flags: UInt32) throws -> SocketAddress {
        do throws(UVError) {
            return try bindPlainly(address, flags: flags)
        } catch {
            guard error.isAddressInUse else { throw error }
            throw Taken(address: address, holder: holder(of: address))
        }
    }

    private static func bindPlainly(_ address: SocketAddress, flags: UInt32) throws(UVError) -> SocketAddress {
        // The handle and the loop's own lists keep pointing to the loop between calls.
        let scratch = UnsafeMutablePointer<uv_loop_t>.allocate(capacity: 1)
        defer { unsafe scratch.deallocate() }
        try UV.check(unsafe uv_loop_init(scratch), "cannot create an event loop")
        let handle = UnsafeMutablePointer<uv_tcp_t>.allocate(capacity: 1)
        defer {
            unsafe uv_run(scratch, UV_RUN_DEFAULT)
            unsafe uv_loop_close(scratch)
            unsafe handle.deallocate()
        }
        try UV.check(unsafe uv_tcp_init(scratch, handle), "cannot create a socket")
        defer { unsafe uv_close(tribe_handle_of_tcp(handle), nil) }
        unsafe try UV.check(address.withPointer { unsafe uv_tcp_bind(handle, $0, flags) }, "cannot bind \(address)")
        var bound = sockaddr_storage()
        let status = unsafe withUnsafeMutablePointer(to: &bound) { pointer in
            var length = Int32(MemoryLayout<sockaddr_storage>.size)
            let raw = UnsafeMutableRawPointer(pointer)
            return unsafe uv_tcp_getsockname(handle, raw.assumingMemoryBound(to: sockaddr.self), &length)
        }
        // libuv defers "address in use" to the first call after the bind.
        try UV.check(status, "cannot bind \(address)")
        guard let found = SocketAddress(storage: bound) else {
            throw UVError(operation: "cannot bind \(address)", code: UV_EADDRNOTAVAIL.rawValue)
        }
        return found
    }

    // MARK: The name

    private static func takeName(of address: SocketAddress) throws -> Int32 {
        let descriptor = try makeSocket()
        let status = unsafe withName(of: address) { unsafe bind(descriptor, $0, $1) }
        guard status == 0, listen(descriptor, backlog) == 0 else {
            let code = errno
            close(descriptor)
            guard code == EADDRINUSE else { throw UVError(operation: "cannot claim \(address)", code: -code) }
            throw Taken(address: address, holder: holder(of: address))
        }
        return descriptor
    }

    /// Finds the process that has claimed `address`, by connecting and reading its credentials.
    private static func holder(of address: SocketAddress) -> Int32? {
        guard let descriptor = try? makeSocket() else { return nil }
        defer { close(descriptor) }
        guard unsafe withName(of: address, { unsafe connect(descriptor, $0, $1) }) == 0 else { return nil }
        // `struct ucred` of socket(7), which is declared only with `_GNU_SOURCE`.
        var credentials = (process: Int32(0), user: UInt32(0), group: UInt32(0))
        var length = socklen_t(MemoryLayout.size(ofValue: credentials))
        let status = unsafe getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &credentials, &length)
        return status == 0 ? credentials.process : nil
    }

    private static func makeSocket() throws(UVError) -> Int32 {
        let kind = SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
        let descriptor = socket(AF_UNIX, Int32(kind), 0)
        guard descriptor >= 0 else { throw UVError(operation: "cannot create a socket", code: -errno) }
        return descriptor
    }

    /// A leading zero byte makes the name abstract, so it has no file.
    private static func withName(
        of address: SocketAddress, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Int32
    ) -> Int32 {
        let text = [0] + Array("tribe/port/\(address)".utf8)
        var name = sockaddr_un()
        name.sun_family = sa_family_t(AF_UNIX)
        precondition(text.count <= MemoryLayout.size(ofValue: name.sun_path), "a name of \(text.count) bytes")
        unsafe withUnsafeMutableBytes(of: &name.sun_path) { unsafe $0.copyBytes(from: text) }
        let length = MemoryLayout.size(ofValue: name.sun_family) + text.count
        return unsafe withUnsafePointer(to: &name) { pointer in
            unsafe body(UnsafeRawPointer(pointer).assumingMemoryBound(to: sockaddr.self), socklen_t(length))
        }
    }
}
