import CLibuv
import Glibc

extension SocketAddress {
    /// From a `sockaddr` of `count` bytes.
    init?(raw: UnsafeRawPointer, count: Int) {
        var storage = sockaddr_storage()
        guard count <= MemoryLayout<sockaddr_storage>.size else { return nil }
        unsafe withUnsafeMutableBytes(of: &storage) { target in
            unsafe target.copyMemory(from: UnsafeRawBufferPointer(start: raw, count: count))
        }
        self.init(storage: storage)
    }

    /// Opens a TCP socket of this address's family. Returns -1 on failure.
    func openSocket() -> Int32 {
        socket(Int32(storage.ss_family), Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    }

    /// Whether it is an address of this machine.
    package var isLocal: Bool { (try? SocketAddress(host: host, port: 0).tryListening()) != nil }

    /// Listens briefly to test the address, and throws if that fails.
    package func tryListening() throws(UVError) {
        var storage = storage
        let family = Int32(storage.ss_family)
        let descriptor = openSocket()
        guard descriptor >= 0 else { throw UVError(operation: "socket", code: -errno) }
        defer { close(descriptor) }
        // Connections of a node that has just exited may still be in TIME_WAIT.
        var isOn: Int32 = 1
        unsafe setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<Int32>.size))
        let size = family == AF_INET6 ? MemoryLayout<sockaddr_in6>.size : MemoryLayout<sockaddr_in>.size
        let status = unsafe withUnsafeBytes(of: &storage) { bytes in
            unsafe bind(descriptor, bytes.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t(size))
        }
        guard status == 0, listen(descriptor, 1) == 0 else {
            throw UVError(operation: "listen on \(self)", code: -errno)
        }
    }
}
