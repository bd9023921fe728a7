import Cluster
package import Reactor

/// Lets a browser hear some channels for a while, in the name of the token that asked for it. A pure core.
///
/// Its text is base64url, and each field but the first three begins with its length in two bytes:
///
///     format 1 | deadline 8 | channels 1 | token | position | channel … | HMAC-SHA-256 of all that 32
package struct ChannelGrant: Equatable, Sendable {
    package let channels: [ChannelName]
    package let deadline: WallTime
    /// The newest entry of the log when the grant was made. Only later revocations end it.
    package let position: String
    /// Empty if the cluster has no tokens.
    private let tokenName: String

    package static let channelsMax = 32
    private static let format: UInt8 = 1
    private static let label = "tribe channel grant"

    package init(channels: [ChannelName], deadline: WallTime, position: String, by token: Token?) {
        self.channels = channels
        self.deadline = deadline
        self.position = position
        tokenName = token?.name ?? ""
    }

    package func text(signedBy token: Token?, secret: [UInt8]) -> String {
        let content = content
        let signed = content + Self.signature(of: content, token, secret: secret)
        return Base64.encodeForURL(signed.span)
    }

    /// Returns the grant and its maker, if that may still read its channels. The caller checks deadline and position.
    package static func verify(_ text: [UInt8], tokens: TokenTable?, secrets: [[UInt8]]) -> (ChannelGrant, Caller)? {
        guard let signed = Base64.decodeFromURL(text) else { return nil }
        let content = Array(signed.dropLast(SHA256Digest.count))
        guard let grant = try? ChannelGrant(content: content) else { return nil }

        let shown = Array(signed.suffix(SHA256Digest.count))
        func isSigned(by token: Token?) -> Bool {
            secrets.contains { secret in
                let expected = signature(of: content, token, secret: secret)
                return expected.span.isEqualInConstantTime(to: shown.span)
            }
        }

        guard let tokens else { return isSigned(by: nil) ? (grant, .anybody) : nil }
        // An added token may share its name with one in the file.
        let maker = tokens.tokens.first { $0.name == grant.tokenName && isSigned(by: $0) }.map(Caller.token)
        return maker.flatMap { grant.isAllowed(for: $0) ? (grant, $0) : nil }
    }

    package func isAllowed(for maker: Caller) -> Bool {
        maker.roles.satisfy(.read) && channels.allSatisfy { maker.patterns?.contain($0.bytes.span) ?? true }
    }

    /// The token's digest alone would not do as a key, because backups contain it.
    private static func signature(of content: [UInt8], _ token: Token?, secret: [UInt8]) -> [UInt8] {
        var material = WireWriter()
        for field in [Array(label.utf8), secret, token?.digest.bytes ?? []] { material.append(field: field) }
        return SHA256Digest(of: content.span, keyedWith: SHA256Digest(of: material.bytes.span).bytes).bytes
    }

    var content: [UInt8] {
        var writer = WireWriter(capacity: 128)
        writer.append(Self.format)
        writer.append(deadline)
        writer.append(UInt8(channels.count))
        for field in [Array(tokenName.utf8), Array(position.utf8)] + channels.map(\.bytes) {
            writer.append(field: field)
        }
        return writer.bytes
    }

    init(content: [UInt8]) throws(WireError) {
        var reader = WireReader(content.span)
        guard try reader.number() == Self.format else { throw .invalid }
        deadline = try reader.time()
        let count = Int(try reader.number(UInt8.self))
        guard (1...Self.channelsMax).contains(count),
            let tokenName = String(validating: try reader.field(), as: UTF8.self),
            let position = String(validating: try reader.field(), as: UTF8.self)
        else { throw .invalid }

        var channels: [ChannelName] = []
        for _ in 0..<count {
            guard let name = ChannelName(try reader.field()) else { throw .invalid }
            channels.append(name)
        }
        try reader.finish()
        self.tokenName = tokenName
        self.position = position
        self.channels = channels
    }
}

extension WireWriter {
    fileprivate mutating func append(field: [UInt8]) {
        append(UInt16(field.count))
        append(raw: field)
    }
}

extension WireReader {
    fileprivate mutating func field() throws(WireError) -> [UInt8] {
        let count = try number(UInt16.self)
        return try raw(Int(count))
    }
}
