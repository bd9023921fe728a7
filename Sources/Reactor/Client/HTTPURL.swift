import CCURL

/// An http or https URL as libcurl reads it, so that a check and the request cannot see different hosts.
package struct HTTPURL: Sendable {
    /// The whole URL, without dot segments.
    package let text: String
    /// Scheme, host and port, without credentials.
    package let origin: String
    /// An IPv6 address keeps its brackets.
    package let host: String
    package let isSecure: Bool
    private let port: UInt16
    /// Set if the host is an IP address, in any spelling that libcurl takes for one.
    package let address: SocketAddress?

    package static let lengthMax = 8 << 10

    /// - Parameter base: with it, `text` may be relative, as a redirect's location is.
    package init?(_ text: String, relativeTo base: HTTPURL? = nil) {
        guard text.utf8.count <= Self.lengthMax, text.utf8.allSatisfy({ $0 > 0x20 && $0 != 0x7F }),
            let url = unsafe curl_url()
        else { return nil }
        defer { unsafe curl_url_cleanup(url) }
        func part(_ part: CURLUPart) -> String? {
            var text: UnsafeMutablePointer<CChar>?
            guard unsafe curl_url_get(url, part, &text, 0) == CURLUE_OK, let text = unsafe text else { return nil }
            defer { unsafe curl_free(text) }
            return unsafe String(cString: text)
        }
        if let base, unsafe curl_url_set(url, CURLUPART_URL, base.text, 0) != CURLUE_OK { return nil }
        guard unsafe curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK, let scheme = part(CURLUPART_SCHEME),
            scheme == "http" || scheme == "https", let host = part(CURLUPART_HOST), let whole = part(CURLUPART_URL)
        else { return nil }
        let port = part(CURLUPART_PORT).flatMap { UInt16($0) }
        self.text = whole
        self.host = host
        isSecure = scheme == "https"
        self.port = port ?? (isSecure ? 443 : 80)
        origin = "\(scheme)://\(host)" + (port.map { ":\($0)" } ?? "")
        address = try? SocketAddress(parsing: "\(host):\(self.port)")
    }

    /// Compares as RFC 6454 does: a default port may be left out, and a host's case does not count.
    package func hasOrigin(of other: HTTPURL) -> Bool {
        isSecure == other.isSecure && port == other.port && host.lowercased() == other.host.lowercased()
    }
}
