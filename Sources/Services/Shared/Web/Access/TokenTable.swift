import Cluster
package import Reactor

/// All currently valid tokens. The table is immutable, so any change creates a new one.
package final class TokenTable: Sendable {
    package let tokens: [Token]
    private let byDigest: [[UInt8]: Token]

    package static let countMax = 1_000

    /// `former` is the table that this one replaces.
    package init(_ entries: [TokenEntry], former: TokenTable? = nil) {
        precondition(entries.count <= Self.countMax, "\(entries.count) tokens")
        tokens = entries.map { entry in
            guard let old = former?.token(known: entry.digest) else { return Token(entry) }
            let token = Token(entry, former: old)
            return token.isSame(as: old) ? old : token
        }
        byDigest = Dictionary(uniqueKeysWithValues: tokens.map { ($0.digest.bytes, $0) })
    }

    /// Looks up the token that a client presents. Compares every entry's digest, so that timing reveals nothing.
    func token(presented: Span<UInt8>) -> Token? {
        guard presented.count <= Self.lengthMax else { return nil }
        let digest = SHA256Digest(of: presented)
        var found: Token?
        for token in tokens where token.digest.isEqual(to: digest) { found = token }
        return found
    }

    /// Longer tokens are rejected without being hashed.
    static let lengthMax = 1_024

    /// A lookup that is not constant-time, for digests that come from another table and so are not secret.
    package func token(known digest: SHA256Digest) -> Token? { byDigest[digest.bytes] }
}

// MARK: - The tokens file

extension TokenTable {
    /// The size limit of a tokens file, in bytes.
    static let fileMax = 4 << 20

    /// Parses a tokens file, or throws all its errors at once.
    package static func entries(in text: Span<UInt8>) throws(TokenErrors) -> [TokenEntry] {
        switch read(text) {
        case .success(let entries): return entries
        case .failure(let errors): throw errors
        }
    }

    private static func read(_ text: Span<UInt8>) -> Result<[TokenEntry], TokenErrors> {
        var reader = JSONReader(limits: JSONLimits(bytesMax: fileMax))
        do throws(JSONError) {
            let value = try reader.read(text)
            let errors = JSONErrors()
            let entries = TokenShapes.file.read(value, errors)
            if errors.isEmpty, let entries { return .success(entries) }
            return .failure(TokenErrors(errors: errors.report(in: value)))
        } catch {
            return .failure(TokenErrors(errors: [error]))
        }
    }
}

/// All errors of a tokens file, each with its position.
package struct TokenErrors: Error {
    package let errors: [JSONError]
}

extension TokenEntry {
    package static func read(_ fields: inout JSONFields) -> TokenEntry? { TokenShapes.read(&fields) }

    /// The entry as a line of a tokens file.
    package var line: String {
        var writer = JSONWriter()
        writer.object { write(to: &$0, withDigest: true) }
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    /// Whether it may add and revoke tokens.
    package var managesTokens: Bool { Token(self).managesTokens }

    package func write(to writer: inout JSONWriter, withDigest: Bool) {
        writer.member("name", name)
        if withDigest { writer.member("sha256", digest.hex) }
        writer.array("roles") { writer in for role in roles { writer.string(role.rawValue) } }
        if let keys { writer.member("keys", texts: keys) }
        if let queues { writer.member("queues", texts: queues) }
        if let database { writer.member("database", database.index) }
        if let rate {
            writer.object("rate") { writer in
                writer.member("perSecond", rate.perSecond)
                writer.member("burst", rate.burst)
            }
        }
    }
}

private enum TokenShapes {
    static let file = JSONShape<[TokenEntry]> { value, errors in
        let entries = JSONShape.array(of: entry, countMax: TokenTable.countMax).read(value, errors)
        if var elements = value.elements { checkOnce(&elements, errors) }
        return entries
    }

    /// Rejects duplicate names and digests, which would make it ambiguous which entry applies.
    private static func checkOnce(_ elements: inout JSONElements, _ errors: JSONErrors) {
        var names: Set<String> = []
        var digests: Set<String> = []
        while let element = elements.next() {
            if let member = element.member("name"), let name = member.string, !names.insert(name).inserted {
                errors.add(.invalidValue, at: member, "an earlier token has the name \"\(name)\"")
            }
            if let member = element.member("sha256"), let digest = member.string, !digests.insert(digest).inserted {
                errors.add(.invalidValue, at: member, "an earlier token has this digest")
            }
        }
    }

    private static let entry = JSONShape<TokenEntry>.object { read(&$0) }

    static func read(_ fields: inout JSONFields) -> TokenEntry? {
        let name = fields.required("name", name)
        let digest = fields.required("sha256", digest)
        let roles = fields.required("roles", .array(of: .word, countMax: RoleName.allCases.count)) as [RoleName]?
        let keys = fields.optional("keys", patterns)
        let queues = fields.optional("queues", patterns)
        let rate = fields.optional("rate", rate)
        let database = fields.optional("database", .integer(in: 0...DatabaseNumber.count - 1)) as Int?
        if roles?.isEmpty ?? false { fields.addError("roles", "a token needs at least one role") }
        guard let name, let digest, let roles else { return nil }
        return TokenEntry(
            name: name, digest: digest, roles: roles, keys: keys, queues: queues, rate: rate,
            database: database.flatMap { DatabaseNumber(exactly: Int64($0)) })
    }

    private static let name = JSONShape<String>.text("a name of 1 to 64 of a-z, A-Z, 0-9, '.', '_' and '-'") { text in
        TokenName.isValid(text) ? text : nil
    }

    /// The error does not quote the value, because the user may have written the token itself.
    private static let digest = JSONShape<SHA256Digest> { value, errors in
        if let text = value.string, let digest = SHA256Digest(hex: text.utf8.span) { return digest }
        errors.add(
            .invalidValue, at: value, "expected the SHA-256 of the token: 64 digits 0-9 and a-f in lower case")
        return nil
    }

    private static let patterns = JSONShape<[String]>.array(
        of: .text("a pattern of 1 to \(NamePatterns.lengthMax) bytes") { text in
            (1...NamePatterns.lengthMax).contains(text.utf8.count) ? text : nil
        }, countMax: NamePatterns.countMax)

    private static let rate = JSONShape<RateLimit>.object { fields in
        let perSecond = fields.required("perSecond", .integer(in: 1...RateLimit.max))
        let burst = fields.required("burst", .integer(in: 1...RateLimit.max))
        guard let perSecond, let burst else { return nil }
        return RateLimit(perSecond: perSecond, burst: burst)
    }
}

enum TokenName {
    static let lengthMax = 64

    static func isValid(_ text: String) -> Bool {
        (1...lengthMax).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-"):
                    true
                default: false
                }
            }
    }
}
