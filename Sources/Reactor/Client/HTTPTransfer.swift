import CCURL

/// A blocking HTTP request, for the command line. Code on a loop must use `HTTPClient` instead.
///
/// It connects directly to the node in the URL. It ignores the environment's proxies, which are not meant for Tribe's
/// ports, and does not follow redirects.
package struct HTTPTransfer {
    package struct Request {
        package var method: String
        /// Percent-encoded.
        package var url: String
        package var headers: [(name: String, value: String)] = []
        /// Nil if the request has no body.
        package var body: [UInt8]?
        /// The timeout for the whole transfer, in milliseconds.
        package var timeout: Int = 5_000
        /// A PEM file of trusted certificates. If nil, the system's are used.
        package var certificatesFile: String?
        /// If false, any certificate is accepted.
        package var checksCertificate = true
        /// The size limit of the response body, in bytes.
        package var bodyMax = 1 << 30
        /// If true, a body that is too long, breaks off or stalls sets `isCut` instead of failing the request.
        package var cutsLongBody = false
        /// Returns the reason an address may not be dialled. If nil, all addresses are allowed.
        package var objection: (@Sendable (SocketAddress) -> String?)?
        /// Replaces the URL in error messages, for URLs that are secret.
        package var alias: String?

        package init(_ method: String, _ url: String) {
            self.method = method
            self.url = url
        }

        var name: String { alias ?? url }
    }

    package struct Response {
        package internal(set) var status = 0
        /// In the order received.
        package internal(set) var headers: [(name: String, value: String)] = []
        package internal(set) var body: [UInt8] = []
        package internal(set) var isCut = false

        /// The value of the first field with this name, ignoring case.
        package func header(_ name: String) -> String? {
            headers.first { $0.name.lowercased() == name.lowercased() }?.value
        }
    }

    package enum Failure: Error, CustomStringConvertible {
        /// The URL is not a valid HTTP URL.
        case malformedURL(String)
        /// This field's value contains control characters. A line break would split it into two fields.
        case malformedField(String)
        /// The connection failed, timed out or was not trusted. Carries libcurl's message.
        case noAnswer(String)
        /// `Request.objection` has refused all addresses of the host.
        case forbidden(String)
        case bodyTooLarge(max: Int)
        /// The `HTTPClient` already has its maximum number of requests in flight.
        case tooManyRequests(max: Int)
        /// The `HTTPClient` was closed.
        case cancelled

        package var description: String {
            switch self {
            case .malformedURL(let reason), .noAnswer(let reason), .forbidden(let reason): reason
            case .malformedField(let name): "\(name) has control characters"
            case .bodyTooLarge(let max): "the response is larger than \(max) bytes"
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

    /// Parses an HTTP date.
    package static func time(ofDate text: String) -> WallTime? {
        UInt64(exactly: unsafe curl_getdate(text, nil)).map { WallTime(milliseconds: $0 * 1_000) }
    }

    /// Takes the body of a 200 answer as it arrives. False ends the transfer.
    package typealias Sink = (Span<UInt8>) -> Bool

    /// With a `sink`, the request's `timeout` limits silence instead of the whole transfer.
    package static func perform(_ request: Request, sink: Sink? = nil) throws(Failure) -> Response {
        let transfer = try CurlTransfer(request, sink: sink)
        return try transfer.response(unsafe curl_easy_perform(transfer.handle))
    }
}
