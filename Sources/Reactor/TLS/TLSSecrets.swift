/// The secrets that nodes authenticate each other with (TLS 1.3 with external pre-shared keys, RFC 8446 §2.2).
///
/// A peer offers an identity, `name/number`: its own name, and which of the secrets it means. The number is a digest of
/// the secret, not its place in a list, because the nodes' lists differ during a rotation. The key that OpenSSL gets is
/// derived from the secret and the name, so the handshake proves the name too.
package struct TLSSecrets: Sendable {
    /// A secret of the list and the number by which peers name it.
    private struct Entry {
        let number: String
        let secret: [UInt8]
    }

    /// An identity to offer, the number of the secret in it, and the key that belongs to it.
    struct Offer {
        let identity: [UInt8]
        let number: String
        let key: [UInt8]
    }

    /// This node's name.
    let name: String
    private let entries: [Entry]

    package static let secretMin = 16
    private static let numberCount = 16

    /// `secrets` lists the newest first. Each needs at least 16 bytes, because a recorded handshake allows offline
    /// guessing.
    package init(name: String, secrets: [String]) throws(TLSError) {
        guard !secrets.isEmpty else { throw .secret(reason: "no secret is given") }
        self.name = name
        var entries: [Entry] = []
        for (index, secret) in secrets.enumerated() {
            guard secret.utf8.count >= Self.secretMin else {
                throw .secret(reason: "secret \(index + 1) has fewer than \(Self.secretMin) bytes")
            }
            let bytes = Array(secret.utf8)
            let digest = Self.digest(of: "tribe peer secret number", with: bytes)
            entries.append(Entry(number: Self.number(digest), secret: bytes))
        }
        self.entries = entries
    }

    package var count: Int { entries.count }

    /// Whether the list has a secret with this number.
    package func contains(number: String) -> Bool { entries.contains { $0.number == number } }

    /// The offer for the secret at `index`, where 0 is the newest. The index wraps around, so a rejected client
    /// can always try the next one.
    func offer(index: Int) -> Offer {
        let entry = entries[index % entries.count]
        return Offer(
            identity: Array("\(name)/\(entry.number)".utf8), number: entry.number,
            key: Self.key(of: name, with: entry.secret))
    }

    /// Parses `identity` and derives the key that its sender must know. Returns nil if the secret is unknown.
    func find(_ identity: Span<UInt8>) -> (name: String, number: String, key: [UInt8])? {
        let text = String(decoding: Array(span: identity), as: UTF8.self)
        guard let slash = text.lastIndex(of: "/"), slash > text.startIndex else { return nil }
        let name = String(text[..<slash])
        let number = text[text.index(after: slash)...]
        guard let entry = entries.first(where: { $0.number == number }) else { return nil }
        return (name, entry.number, Self.key(of: name, with: entry.secret))
    }

    private static func key(of name: String, with secret: [UInt8]) -> [UInt8] {
        digest(of: "tribe peer key \(name)", with: secret)
    }

    private static func number(_ digest: [UInt8]) -> String {
        String(decoding: Hex.encode(digest.span).prefix(numberCount), as: UTF8.self)
    }

    /// HMAC-SHA-256.
    private static func digest(of text: String, with secret: [UInt8]) -> [UInt8] {
        SHA256Digest(of: text.utf8.span, keyedWith: secret).bytes
    }
}

/// The result of authenticating a peer.
package struct TLSPeerProof: Sendable, Equatable {
    /// The client's name. Nil if the peer is the server, which proves only the secret.
    package let name: String?
    /// Identifies the secret that was used.
    package let secretNumber: String
}
