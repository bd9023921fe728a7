import CLibuv

/// A failed libuv call: the operation and its error code.
package struct UVError: Error, Equatable, CustomStringConvertible {
    package let operation: String
    /// libuv's negative error number, which is the negated `errno` on Linux.
    package let code: Int32

    package var name: String { unsafe String(cString: uv_err_name(code)) }

    package var description: String {
        let reason = unsafe String(cString: uv_strerror(code))
        return "\(operation): \(reason) (\(name))"
    }

    package var isAddressInUse: Bool { code == UV_EADDRINUSE.rawValue }
    package var isPermissionDenied: Bool { code == UV_EACCES.rawValue }

    /// The process or the system has no descriptor or no memory left for a socket.
    static func isExhaustion(_ code: Int32) -> Bool {
        [UV_EMFILE, UV_ENFILE, UV_ENOBUFS, UV_ENOMEM].contains { $0.rawValue == code }
    }
}

/// The one gate between libuv's return codes and Swift's errors.
enum UV {
    @discardableResult
    static func check(_ code: Int32, _ operation: @autoclosure () -> String) throws(UVError) -> Int32 {
        guard code >= 0 else { throw UVError(operation: operation(), code: code) }
        return code
    }

    /// For calls that can fail only because of a bug in Tribe.
    static func must(_ code: Int32, _ operation: StaticString) {
        precondition(code >= 0, "\(operation): libuv error \(code)")
    }
}
