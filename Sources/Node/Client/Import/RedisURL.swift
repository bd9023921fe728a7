import Reactor

/// `redis[s]://[[user]:password@]host[:port][/database]`. No message quotes the text, which may hold a password.
struct RedisURL: CustomStringConvertible {
    var usesTLS: Bool
    /// False after `?ssl_cert_reqs=none`, as redis-py and Celery spell it.
    private(set) var checksCertificate = true
    var user: [UInt8]?
    var password: [UInt8]?
    /// An IPv6 address has no brackets here.
    var host: String
    var port: UInt16
    var database: Int?

    private static let portDefault: UInt16 = 6_379

    /// Without the user and the password.
    var description: String { "\(usesTLS ? "rediss" : "redis")://\(address)" + (database.map { "/\($0)" } ?? "") }

    var address: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// `name`: how a message refers to this URL.
    init(_ text: String, name: String) throws(CommandFailure) {
        let malformed = CommandFailure(
            kind: .usage,
            message: "\(name) is not a URL such as redis://host:6379/0 or rediss://user:password@host:6379/0")
        let schemes = ["redis://": false, "rediss://": true, "valkey://": false, "valkeys://": true]
        guard let scheme = schemes.first(where: { text.hasPrefix($0.key) }) else { throw malformed }
        usesTLS = scheme.value
        var rest = text.dropFirst(scheme.key.count)
        if let at = rest.lastIndex(of: "@") {
            // A single word is the password, as in redis-cli.
            let words = rest[..<at].split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            let decoded = words.compactMap(Self.percentDecoded)
            guard decoded.count == words.count else {
                throw CommandFailure(kind: .usage, message: "in the password of \(name), write % as %25")
            }
            user = decoded.count == 2 && !decoded[0].isEmpty ? decoded[0] : nil
            password = decoded.last.flatMap { $0.isEmpty ? nil : $0 }
            rest = rest[at...].dropFirst()
        }
        if let mark = rest.firstIndex(of: "?") {
            let values = ["none": false, "cert_none": false, "required": true, "cert_required": true]
            let query = rest[mark...].lowercased()
            guard usesTLS, let value = values.first(where: { query == "?ssl_cert_reqs=" + $0.key })?.value else {
                throw CommandFailure(
                    kind: .usage, message: "the only option of \(name) is ?ssl_cert_reqs=none, with rediss://")
            }
            checksCertificate = value
            rest = rest[..<mark]
        }
        let path = rest.drop { $0 != "/" }.dropFirst()
        database = UInt16(path).map(Int.init)
        guard path.isEmpty || database != nil, let (host, port) = Self.hostAndPort(rest.prefix { $0 != "/" }) else {
            throw malformed
        }
        self.host = host
        self.port = port
    }

    private static func percentDecoded(_ text: Substring) -> [UInt8]? {
        let encoded = Array(text.utf8)
        var bytes: [UInt8] = []
        return (try? PercentCoding.decode(segment: encoded.span, appendingTo: &bytes)) == nil ? nil : bytes
    }

    private static func hostAndPort(_ text: Substring) -> (String, UInt16)? {
        let isBracketed = text.hasPrefix("[")
        let host = isBracketed ? text.dropFirst().prefix { $0 != "]" } : text.prefix { $0 != ":" }
        let rest = text[host.endIndex...].dropFirst(isBracketed ? 1 : 0)
        guard !host.isEmpty, host.allSatisfy({ $0.isLetter || $0.isNumber || ".-_:".contains($0) }) else { return nil }
        guard !rest.isEmpty else { return (String(host), portDefault) }
        return rest.hasPrefix(":") ? UInt16(rest.dropFirst()).map { (String(host), $0) } : nil
    }
}
