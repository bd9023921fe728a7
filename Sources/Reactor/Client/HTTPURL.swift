import CCURL

/// An http or https URL as libcurl reads it, so that a check and the request cannot see different hosts.
package struct HTTPURL: Sendable {
    /// Scheme, host and port, without credentials.
    package let origin: String
    /// An IPv6 address keeps its brackets.
    package let host: String
    package let isSecure: Bool
    /// Set if the host is an IP address, in any spelling that libcurl takes for one.
    package let address: SocketAddress?

    package static let lengthMax = 8 << 10

    package init?(_ text: String) {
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
        guard unsafe curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK, let scheme = part(CURLUPART_SCHEME),
            scheme == "http" || scheme == "https", let host = part(CURLUPART_HOST)
        else { return nil }
        let port = part(CURLUPART_PORT).flatMap { UInt16($0) }
        self.host = host
        isSecure = scheme == "https"
        origin = "\(scheme)://\(host)" + (port.map { ":\($0)" } ?? "")
        address = try? SocketAddress(parsing: "\(host):\(port ?? (isSecure ? 443 : 80))")
    }
}
