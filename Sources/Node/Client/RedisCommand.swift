package import ArgumentParser
import Reactor

/// `tribe redis`: one Redis command, sent over HTTP.
package struct RedisCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "redis",
        abstract: "Send one Redis command and print its reply.",
        discussion: """
            The command goes over the HTTP port, so it needs only TRIBE_URL and TRIBE_TOKEN. Replies look as in \
            redis-cli: with types on a terminal, plain otherwise. Options come before the command. SUBSCRIBE, MONITOR, \
            CLIENT and WATCH belong to a connection and need redis-cli on the Redis port.

            EXAMPLES
              tribe redis SET greeting hello EX 60
              tribe redis GET greeting
              tribe redis -n 1 TTL session:42
              tribe redis --json MGET a b
              tribe redis SCAN 0 MATCH 'user:*'
            """)

    @Option(
        name: [.customShort("n", allowingJoined: true), .customLong("database")],
        help: ArgumentHelp("The database, 0 to 22. (default: the token's, or 0)", valueName: "number"))
    var database: Int?

    @OptionGroup var options: ClientOptions

    @Argument(parsing: .captureForPassthrough, help: "The command and its arguments.")
    var words: [String] = []

    package init() {}

    package func validate() throws {
        // Everything behind the first word belongs to the Redis command, and ArgumentParser counts these too.
        if words.first == "--help" || words.first == "-h" { throw CleanExit.helpRequest(Self.self) }
        if command.isEmpty { throw ValidationError("which command? For example: tribe redis GET greeting") }
        if let database, !(0...22).contains(database) { throw ValidationError("-n, --database: a number from 0 to 22") }
        if let option = misplacedOption {
            throw ValidationError("put \(option) before the command. To send it as a word, put -- before the command")
        }
    }

    private static let optionNames = ["-n", "--database", "--url", "--timeout", "--json", "-h", "--help", "--version"]

    /// Taken as a key or a value, an option would leave the command to run in another way than was meant.
    private var misplacedOption: String? {
        guard words.first != "--" else { return nil }
        let names = words.map { word in
            word.hasPrefix("-n") && Int(word.dropFirst(2)) != nil ? "-n" : String(word.prefix { $0 != "=" })
        }
        return names.first(where: Self.optionNames.contains)
    }

    private var command: ArraySlice<String> { words.dropFirst(words.first == "--" ? 1 : 0) }

    package func run() throws {
        try reportingFailures {
            var body = JSONWriter()
            body.array { body in for word in command { body.string(word) } }
            let client = try options.client()
            guard database == nil || !client.addresses.all.contains(where: { $0.contains("/db/") }) else {
                throw CommandFailure(kind: .usage, message: "the URL names a database already: leave out -n or /db/")
            }
            let path = database.map { "/db/\($0)" } ?? "/"
            let headers = [("Content-Type", "application/json")]
            guard !options.json else {
                let response = try client.request("POST", path, headers: headers, body: body.bytes)
                return Terminal.print(json: response.body)
            }
            let response = try client.ask(
                "POST", path, headers: headers + [("Upstash-Response-Format", "resp2")], body: body.bytes)
            guard response.status == 200, let reply = RedisReply(response.body) else {
                throw NodeClient.failure(response)
            }
            if case .error(let text) = reply { throw CommandFailure(kind: .negative, message: text) }
            HostProcess.writeToStandardOutput(Terminal.isOutput ? Array(reply.typed.utf8) : reply.bare)
        }
    }
}

extension RedisReply {
    /// As redis-cli prints it when nobody looks: each string on a line of its own, as it is.
    var bare: [UInt8] {
        switch self {
        case .status(let text), .error(let text): Array(text.utf8) + [UInt8(ascii: "\n")]
        case .integer(let number): Array("\(number)\n".utf8)
        case .bytes(let bytes): bytes + [UInt8(ascii: "\n")]
        case .null: [UInt8(ascii: "\n")]
        case .array(let items): items.isEmpty ? [UInt8(ascii: "\n")] : items.flatMap(\.bare)
        }
    }

    /// As redis-cli prints it on a terminal: types are told, strings quoted, arrays numbered.
    var typed: String { typed(indent: "") + "\n" }

    private func typed(indent: String) -> String {
        switch self {
        case .status(let text): return Terminal.printable(text)
        case .error(let text): return "(error) \(Terminal.printable(text))"
        case .integer(let number): return "(integer) \(number)"
        case .bytes(let bytes): return Self.quoted(bytes)
        case .null: return "(nil)"
        case .array(let items):
            guard !items.isEmpty else { return "(empty array)" }
            let width = "\(items.count)".count
            return items.enumerated().map { index, item in
                let number = "\(index + 1)"
                let lead = String(repeating: " ", count: width - number.count) + number + ") "
                let text = item.typed(indent: indent + String(repeating: " ", count: lead.count))
                return (index == 0 ? "" : indent) + lead + text
            }.joined(separator: "\n")
        }
    }

    static func quoted(_ bytes: [UInt8]) -> String {
        var text = "\""
        for byte in bytes {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): text += "\\" + String(Unicode.Scalar(byte))
            case UInt8(ascii: "\n"): text += "\\n"
            case UInt8(ascii: "\r"): text += "\\r"
            case UInt8(ascii: "\t"): text += "\\t"
            case 0x20...0x7E: text.unicodeScalars.append(Unicode.Scalar(byte))
            default:
                let digits = String(byte, radix: 16)
                text += "\\x" + (digits.count == 1 ? "0" : "") + digits
            }
        }
        return text + "\""
    }
}
