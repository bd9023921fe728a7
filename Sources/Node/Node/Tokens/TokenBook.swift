import Cluster
import Reactor
import Web

/// The valid tokens: those of the file, plus the added ones, minus the revoked ones. A pure core.
///
/// Its keys are never deleted from the registry. Tombstones end after 30 days, and a restore gives old values new
/// versions, so either could bring a token back.
struct TokenBook {
    /// Keys to set in the registry, all to one value.
    struct Change: Sendable {
        let name: String
        /// Nil if the name is revoked.
        let added: TokenEntry?
        let keys: [String]

        /// JSON. A revocation has the token's name, which needs no escapes.
        var value: [UInt8] { Array((added?.line ?? "\"\(name)\"").utf8) }
    }

    /// Those of the file come first, so no number of added ones can push them out.
    let valid: [TokenEntry]
    /// Revoked ones too.
    private let known: [TokenEntry]
    private let inFile: Set<String>
    /// Names by digest. A stored revocation may have no name, and then the start of the digest stands in.
    let revoked: [String: String]

    private static let addedPrefix = "state/tokens/"
    private static let revokedPrefix = "state/revoked/"
    private static let digitsShown = 8

    static func records(in view: RegistryView) -> [RegistryRecord] {
        Array(view.entries(prefix: revokedPrefix) + view.entries(prefix: addedPrefix))
    }

    init(file: [TokenEntry], _ records: [RegistryRecord]) {
        let view = RegistryView(records)
        let added = view.entries(prefix: Self.addedPrefix).flatMap { record in
            let list = Array("[".utf8) + (record.value ?? []) + "]".utf8
            return (try? TokenTable.entries(in: list.span)) ?? []
        }
        let addedDigests = Set(added.map(\.digest.hex))
        let file = file.filter { $0.name != Self.standInName(for: $0.digest) || !addedDigests.contains($0.digest.hex) }
        inFile = Set(file.map(\.digest.hex))
        revoked = view.entries(prefix: Self.revokedPrefix).reduce(into: [:]) { names, record in
            let digest = String(record.key.dropFirst(Self.revokedPrefix.count))
            let name = record.value.flatMap(Self.name)
            names[digest] = name ?? String(digest.prefix(Self.digitsShown))
        }
        known = file + added
        var seen = Set(revoked.keys)
        valid = Array(known.filter { seen.insert($0.digest.hex).inserted }.prefix(TokenTable.countMax))
    }

    /// The name under which `tribe init --await-restore` lists an added token. Once the restore has brought back the
    /// real entry, that one counts.
    static func standInName(for digest: SHA256Digest) -> String { "admin-" + digest.hex.prefix(digitsShown) }

    private static func name(inRevocation value: [UInt8]) -> String? {
        guard let document = try? JSONDocument(value) else { return nil }
        return document.root.string
    }

    var revokedInFile: [String] {
        Set(known.filter { isInFile($0) && revoked[$0.digest.hex] != nil }.map(\.name)).sorted()
    }

    func isInFile(_ entry: TokenEntry) -> Bool { inFile.contains(entry.digest.hex) }

    func adding(_ entry: TokenEntry) throws(Problem) -> Change {
        let digest = entry.digest.hex
        guard !valid.contains(where: { $0.name == entry.name }) else {
            throw Problem(.conflict, "The name '\(entry.name)' is in use: choose another, or revoke that token first.")
        }
        guard revoked[digest] == nil, !valid.contains(where: { $0.digest.hex == digest }) else {
            throw Problem(.conflict, "This token is in use or was revoked: draw a new one.")
        }
        guard valid.count < TokenTable.countMax else {
            throw Problem(.conflict, "There are \(TokenTable.countMax) tokens: revoke one first.")
        }
        return Change(name: entry.name, added: entry, keys: [Self.addedPrefix + digest])
    }

    /// Two nodes may have given one name to two tokens. A revocation that a full disk has refused can be repeated.
    func revoking(_ name: String) throws(Problem) -> Change {
        let named = known.filter { $0.name == name }
        let live = valid.filter { $0.name == name }
        guard !named.isEmpty else { throw Problem(.notFound, "No token has this name: see `tribe token list`.") }
        guard valid.contains(where: { $0.name != name && $0.managesTokens }) else {
            throw Problem(
                .conflict, "This is the last admin token: first run `tribe token add NAME --roles read,admin`.")
        }
        return Change(
            name: name, added: nil, keys: (live.isEmpty ? named : live).map { Self.revokedPrefix + $0.digest.hex })
    }
}
