import COpenSSL
import Glibc

/// A problem with a certificate, a key or the peer's data.
package enum TLSError: Error, Equatable, CustomStringConvertible {
    /// A file is unreadable or has invalid contents.
    case file(String, reason: String)
    /// The key is not the one that the certificate was made for.
    case mismatch(certificate: String, key: String)
    /// A peer secret is unusable.
    case secret(reason: String)
    /// Negotiation failed, or the input is not valid TLS. Carries OpenSSL's message.
    case connection(reason: String)

    package var description: String {
        switch self {
        case .file(let path, let reason): "\(path): \(reason)"
        case .mismatch(let certificate, let key):
            "the key in \(key) is not the key of the certificate in \(certificate)"
        case .secret(let reason), .connection(let reason): reason
        }
    }
}

/// The one place that turns OpenSSL's per-thread error queue into errors.
enum OpenSSLErrors {
    /// The reason of the oldest error, which is the cause of the others; the queue is empty afterwards.
    static func takeReason() -> String {
        let code = ERR_get_error()
        ERR_clear_error()
        guard code != 0 else { return "no reason given" }
        if let reason = unsafe ERR_reason_error_string(code) { return unsafe String(cString: reason) }
        return unsafe String(cString: strerror(Int32(truncatingIfNeeded: code & 0x7F_FFFF)))
    }

    /// For calls that can fail only from lack of memory or a bug in Tribe.
    static func must(_ status: Int32, _ operation: StaticString) {
        precondition(status == 1, "\(operation): \(takeReason())")
    }
}
