import ArgumentParser
import Cluster
import Reactor
import Web

/// `tribe token`: tokens for those who use a node.
struct TokenCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "token", abstract: "Add, list and revoke access tokens.",
        discussion: """
            EXAMPLES
              tribe token add web --roles read,write
              tribe token list
              tribe token revoke web
            """,
        subcommands: [Add.self, List.self, Revoke.self, TokenNewCommand.self])
}

/// `tribe token new`: makes a token. It is shown once and stored nowhere; the tokens file holds only its digest.
struct TokenNewCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "new",
        abstract: "Create a token and its entry for the tokens file.",
        discussion: """
            The first line is the token, for the client; it is not stored anywhere. The second line is its entry for \
            the array in the tokens file, which holds only a digest. To replace a token, add the new entry first and \
            remove the old one once all clients have changed.

            EXAMPLES
              tribe token new web --roles read,write
              tribe token new mailer --roles jobs --queues 'mail*'
              tribe token new web --roles read --keys 'web:*' --rate 100 --burst 200
              tribe token new pages --roles read,write --database 16
            """)

    @OptionGroup var rights: TokenOptions

    @Flag(help: "Print JSON, for programs.")
    var json = false

    func run() throws {
        let (token, entry) = try rights.draw()
        let text = json ? "{\"token\":\"\(token)\",\"entry\":\(entry)}" : "\(token)\n\(entry)"
        HostProcess.writeToStandardOutput(text + "\n")
    }

}

/// The name and the rights of a new token.
struct TokenOptions: ParsableArguments {
    @Argument(help: "Name of the client: 1 to 64 of a-z, A-Z, 0-9, '.', '_' and '-'.")
    var name: String

    @Option(help: "Comma-separated roles: read, write, jobs, admin, scripts. May be repeated.")
    var roles: [String]

    @Option(help: "Comma-separated patterns of the keys and channels it may use. May be repeated. (default: all)")
    var keys: [String] = []

    @Option(help: "Comma-separated patterns of the queues it may use. May be repeated. (default: all)")
    var queues: [String] = []

    @Option(help: "Requests or commands per second. (default: no limit)")
    var rate: Int?

    @Option(help: "Requests allowed at once after a pause. (default: twice the rate)")
    var burst: Int?

    @Option(help: "The Redis database in which its connections and Upstash requests start. (default: 0)")
    var database: Int64?

    /// `entry` is JSON, and checked as a node would.
    func draw() throws -> (token: String, entry: String) {
        var random = SystemRandom()
        let token = Self.makeToken(using: &random)
        let entry = try entry(for: token).line
        do throws(TokenErrors) {
            _ = try TokenTable.entries(in: "[\(entry)]".utf8.span)
        } catch {
            throw ValidationError(error.errors.map(\.message).joined(separator: "\n"))
        }
        return (token, entry)
    }

    private func entry(for token: String) throws -> TokenEntry {
        let names = try (Self.list(roles) ?? []).map { word in
            guard let role = RoleName(rawValue: word) else {
                throw ValidationError("'\(word)' is not a role: read, write, jobs, admin or scripts")
            }
            return role
        }
        guard burst == nil || rate != nil else { throw ValidationError("--burst needs --rate") }
        for case (let option, let value?) in [("--rate", rate), ("--burst", burst)]
        where !(1...RateLimit.max).contains(value) {
            throw ValidationError("\(option) must be 1 to \(RateLimit.max)")
        }
        let start = database.flatMap { DatabaseNumber(exactly: $0) }
        guard database == nil || start != nil else { throw ValidationError("--database must be 0 to 22") }
        let limit = rate.map { rate in RateLimit(perSecond: rate, burst: burst ?? min(rate, RateLimit.max / 2) * 2) }
        return TokenEntry(
            name: name, digest: SHA256Digest(of: token.utf8.span), roles: names, keys: Self.list(keys),
            queues: Self.list(queues), rate: limit, database: start)
    }

    /// Nil: the option was not given.
    private static func list(_ texts: [String]) -> [String]? {
        guard !texts.isEmpty else { return nil }
        return texts.flatMap { $0.split(separator: ",") }.map { item in
            String(item.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
        }.filter { !$0.isEmpty }
    }

    /// `tribe_` and 32 random bytes in base64url (RFC 4648 §5) without padding.
    static func makeToken(using random: inout SystemRandom) -> String {
        let bytes = (0..<32).map { _ in UInt8.random(in: .min ... .max, using: &random) }
        return "tribe_" + Base64.encodeForURL(bytes.span)
    }

}
