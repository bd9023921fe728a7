import CCURL

/// One HTTP request and its answer, waited for: what the command line needs. Nothing on a loop may use it; loops have
/// `HTTPClient`.
///
/// It goes straight to the node that the URL names: proxies of the environment are not for Tribe's ports, and redirects
/// are answers like others.
package struct HTTPTransfer {
    package struct Request {
        package var method: String
        /// Percent-encoded.
        package var url: String
        package var headers: [(name: String, value: String)] = []
        /// Nil: none.
        package var body: [UInt8]?
        /// For all of it, in milliseconds.
        package var timeout: Int = 5_000
        /// Certificates that are trusted, as a PEM file; nil: the system's.
        package var certificatesFile: String?
        /// False: any certificate will do.
        package var checksCertificate = true
        /// Bytes of the largest body that is taken.
        package var bodyMax = 1 << 30
        /// A body that is too long, breaks off or stalls is no fault: the response has `isCut`.
        package var cutsLongBody = false
        /// Says why an address may not be dialled. Nil: any may.
        package var objection: (@Sendable (SocketAddress) -> String?)?
        /// What faults call the target; nil: its URL. For URLs that are secrets.
        package var alias: String?

        package init(_ method: String, _ url: String) {
            self.method = method
            self.url = url
        }

        var name: String { alias ?? url }
    }

    package struct Response {
        package internal(set) var status = 0
        /// In the order in which they came.
        package internal(set) var headers: [(name: String, value: String)] = []
        package internal(set) var body: [UInt8] = []
        package internal(set) var isCut = false

        /// The first field of this name, in any case.
        package func header(_ name: String) -> String? {
            headers.first { $0.name.lowercased() == name.lowercased() }?.value
        }
    }

    package enum Fault: Error, CustomStringConvertible {
        /// It is no URL of HTTP.
        case malformedURL(String)
        /// The value of this field has control characters: one with a line break would be two fields.
        case malformedField(String)
        /// Nobody answered: no connection, no answer in time, no trust. In the words of libcurl.
        case noAnswer(String)
        /// `Request.objection` has refused all addresses of the host.
        case forbidden(String)
        case bodyTooLarge(max: Int)
        /// Of an `HTTPClient`: it has this many requests under way and takes no more.
        case tooManyRequests(max: Int)
        /// Of an `HTTPClient` that was closed.
        case cancelled

        package var description: String {
            switch self {
            case .malformedURL(let reason), .noAnswer(let reason), .forbidden(let reason): reason
            case .malformedField(let name): "\(name) has control characters"
            case .bodyTooLarge(let max): "the answer is larger than \(max) bytes"
            case .tooManyRequests(let max): "\(max) requests are already under way"
            case .cancelled: "the request was cancelled"
            }
        }
    }

    /// The version of libcurl.
    package static var libraryVersion: String {
        guard let version = unsafe curl_version() else { return "unknown" }
        return unsafe String(cString: version).split(separator: " ").first.map(String.init) ?? "unknown"
    }

    /// Milliseconds since 1970, from a date as HTTP fields have it.
    package static func time(ofDate text: String) -> UInt64? {
        UInt64(exactly: unsafe curl_getdate(text, nil)).map { $0 * 1_000 }
    }

    /// Takes the body of a 200 answer as it arrives. False ends the transfer.
    package typealias Sink = (Span<UInt8>) -> Bool

    /// With a `sink`, the request's `timeout` limits silence instead of the whole transfer.
    package static func perform(_ request: Request, sink: Sink? = nil) throws(Fault) -> Response {
        let transfer = try CurlTransfer(request, sink: sink)
        return try transfer.response(unsafe curl_easy_perform(transfer.handle))
    }
}
