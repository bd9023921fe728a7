package import Reactor

/// Stops a web page from reaching this node through a visitor's browser.
///
/// A cross-origin page can send requests even though it cannot read the answers, so its writes are rejected. A page can
/// also make its own name resolve to this node (DNS rebinding), and so become same-origin. `Host` must therefore be a
/// name that an outsider cannot control: an address, `localhost`, a single label, or a name that the operator gave the
/// node in the roster, the certificate or the settings.
package enum BrowserRules {
    /// Why a request is refused.
    package enum Refusal {
        case host, origin

        package var code: ProblemCode {
            switch self {
            case .host: .hostNotAllowed
            case .origin: .crossOrigin
            }
        }

        package var detail: String {
            switch self {
            case .host:
                """
                Host must be an IP address, localhost, a name without dots, or a name of the roster, the certificate \
                or the setting hostNames (TRIBE_HOSTNAMES).
                """
            case .origin:
                """
                A page of another origin may not change anything here. A proxy in front of this node must pass on the \
                Host header. For nginx, add: proxy_set_header Host $http_host;
                """
            }
        }
    }

    /// Rejects unknown hosts and cross-origin writes. Returns false if it has responded.
    package static func allow(_ exchange: HTTPExchange, hosts: [String]) -> Bool {
        let head = exchange.head
        guard let refusal = refusal(of: head, hosts: hosts, isChange: !head.method.isSafe) else { return true }
        exchange.respond(refusal.code, refusal.detail)
        return false
    }

    /// Rejects cross-origin writes. Returns false if it has responded.
    package static func allowChange(_ exchange: HTTPExchange) -> Bool {
        guard comesFromElsewhere(exchange.head) else { return true }
        exchange.respond(Refusal.origin.code, Refusal.origin.detail)
        return false
    }

    /// Returns nil if the request is allowed. Its origin is checked only if it changes something (`isChange`).
    package static func refusal(of head: HTTPRequestHead, hosts: [String], isChange: Bool) -> Refusal? {
        if let host = head[.host], !isKnown(host, hosts: hosts) { return .host }
        return isChange && comesFromElsewhere(head) ? .origin : nil
    }

    private static func comesFromElsewhere(_ head: HTTPRequestHead) -> Bool {
        if let site = head[.secFetchSite], site.isEqual(to: "cross-site") || site.isEqual(to: "same-site") {
            return true
        }
        guard let origin = head[.origin] else { return false }
        guard let host = head[.host] else { return true }
        let schemeLength = origin.starts(with: "http://") ? 7 : origin.starts(with: "https://") ? 8 : -1
        guard schemeLength > 0 else { return true }
        return !origin.extracting(schemeLength...).isEqual(to: host)
    }

    /// `host` is a name or address with an optional port. `HTTPHeadValidator` has already checked its syntax.
    static func isKnown(_ host: Span<UInt8>, hosts: [String]) -> Bool {
        if !host.isEmpty, host[0] == UInt8(ascii: "[") { return true }
        var end = 0
        var dots = 0
        var isNumeric = true
        while end < host.count, host[end] != UInt8(ascii: ":") {
            let byte = host[end]
            if byte == UInt8(ascii: ".") {
                dots += 1
            } else if byte < UInt8(ascii: "0") || byte > UInt8(ascii: "9") {
                isNumeric = false
            }
            end += 1
        }

        if dots == 0 || (isNumeric && dots == 3) { return true }
        let name = host.extracting(..<end)
        return hosts.contains { host in
            guard host.hasPrefix("*") else { return name.isEqualIgnoringCase(to: host) }
            // One label, as in certificates (RFC 6125 §6.4.3).
            guard let dot = name.firstIndex(of: UInt8(ascii: "."), from: 0), dot > 0 else { return false }
            return name.extracting(dot...).isEqualIgnoringCase(to: String(host.dropFirst()))
        }
    }
}

extension Span<UInt8> {
    package func isEqual(to text: StaticString) -> Bool {
        count == text.utf8CodeUnitCount && starts(with: text)
    }

    package func starts(with text: StaticString) -> Bool {
        let length = text.utf8CodeUnitCount
        guard count >= length else { return false }
        for index in 0..<length where unsafe self[index] != text.utf8Start[index] { return false }
        return true
    }

    func isEqualIgnoringCase(to text: String) -> Bool {
        let letters = text.utf8.span
        guard count == letters.count else { return false }
        for index in indices where self[index] | 0x20 != letters[index] | 0x20 { return false }
        return true
    }
}
