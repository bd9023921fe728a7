package import Reactor

/// The keys that sign pushes (`jobs.push.keysFile`): the current one and, during a rotation, the next.
package struct PushKeys: Equatable, Sendable {
    /// The keys as they are written in the file.
    package let texts: [String]
    private let secrets: [[UInt8]]

    private static let prefix = "whsec_"
    /// The lengths in bytes that Standard Webhooks allows for a secret.
    private static let lengths = 24...64
    package static let recipe = #"echo "whsec_$(openssl rand -base64 32)" > FILE; chmod 600 FILE"#

    /// Blocking.
    package static func read(_ path: String) throws(HostFile.Failure) -> PushKeys {
        try PushKeys(try HostFile.text(of: path, bytesMax: 4 << 10, [.regular, .ownerOnly]), path: path)
    }

    /// Whitespace and empty lines are ignored. Error messages never quote a key.
    init(_ text: String, path: String) throws(HostFile.Failure) {
        texts = text.split(whereSeparator: \.isWhitespace).map(String.init)
        guard (1...2).contains(texts.count) else {
            throw HostFile.Failure(path: path, reason: "expected one key, or two during a rotation, got \(texts.count)")
        }
        secrets = try texts.enumerated().map { index, text throws(HostFile.Failure) in
            let encoded = Array(text.utf8.dropFirst(Self.prefix.count))
            if text.hasPrefix(Self.prefix), let secret = try? Base64.decode(encoded.span),
                Self.lengths.contains(secret.count)
            {
                return secret
            }
            throw HostFile.Failure(path: path, reason: "key \(index + 1) is not whsec_ and 24 to 64 bytes in base64")
        }
    }

    /// For `tribe dev` and `tribe demo`.
    package static func random() -> PushKeys {
        var random = SystemRandom()
        return PushKeys(secret: (0..<32).map { _ in random.next() })
    }

    private init(secret: [UInt8]) {
        texts = [Self.prefix + secret.base64]
        secrets = [secret]
    }

    /// The Standard Webhooks headers, with one signature for each key. `time` is in seconds since 1970.
    func webhookHeaders(id: String, time: UInt64, body: [UInt8]) -> [(name: String, value: String)] {
        let content = Array("\(id).\(time).".utf8) + body
        let signatures = secrets.map { "v1," + SHA256Digest(of: content.span, keyedWith: $0).bytes.base64 }
        return [
            ("webhook-id", id), ("webhook-timestamp", "\(time)"),
            ("webhook-signature", signatures.joined(separator: " ")),
        ]
    }

    /// QStash's JWT, signed with the text of the current key. It is backdated by a minute, because the Python SDK does
    /// not allow for a slow clock.
    func qstashSignature(id: String, url: String, time: UInt64, body: [UInt8]) -> String {
        var claims = JSONWriter()
        claims.object { json in
            json.member("iss", "Upstash")
            json.member("sub", url)
            json.member("body", SHA256Digest(of: body.span).bytes.base64URL)
            json.member("jti", id)
            for (name, time) in [("iat", Int(time) - 60), ("nbf", Int(time) - 60), ("exp", Int(time) + 300)] {
                json.member(name, time)
            }
        }
        let content = Array(#"{"alg":"HS256","typ":"JWT"}"#.utf8).base64URL + "." + claims.bytes.base64URL
        return content + "." + SHA256Digest(of: content.utf8.span, keyedWith: Array(texts[0].utf8)).bytes.base64URL
    }
}

extension [UInt8] {
    var base64: String { String(decoding: Base64.encode(span), as: UTF8.self) }

    fileprivate var base64URL: String { Base64.encodeForURL(span) }
}
