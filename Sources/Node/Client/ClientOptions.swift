package import ArgumentParser
import Reactor

/// The options shared by all commands that talk to a node.
package struct ClientOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The node to ask, or several with commas between. (default: TRIBE_URL, else the URL and token in "
                + "/etc/tribe/admin.env, else http://127.0.0.1:8080)",
            discussion: "The token comes from TRIBE_TOKEN, or from admin.env for a node of this server's cluster. "
                + "Trusted certificates come from the file named by TRIBE_CA_FILE.",
            valueName: "url"))
    var url: String?

    @Option(
        help: ArgumentHelp(
            "How long to wait: 500ms, 5s. (default: 5s; drain: 5m; import, export, status --wait: 30s; "
                + "worker: no limit for a job)",
            valueName: "duration"), transform: ClientOptions.summed)
    var timeout: String?

    @Flag(help: "Print JSON, for programs.")
    package var json = false

    static let urlDefault = "http://127.0.0.1:8080"

    package init() {}

    package func client() throws -> NodeClient {
        let named = url ?? Self.variable("TRIBE_URL")
        // A named node may belong to another cluster, so a broken file must not stop that command.
        let admin = named == nil ? try AdminFile.read() : try? AdminFile.read()
        let file = admin.flatMap { named.map($0.covers) ?? true ? $0 : nil }
        var client = NodeClient(base: named ?? file?["TRIBE_URL"] ?? Self.urlDefault)
        client.token = Self.variable("TRIBE_TOKEN") ?? file?["TRIBE_TOKEN"]
        client.certificatesFile = Self.variable("TRIBE_CA_FILE")
        if let timeout { client.timeout = try Self.milliseconds(timeout, of: "--timeout") }
        return client
    }

    /// An empty one is as good as none.
    static func variable(_ name: String) -> String? {
        HostProcess.environment(name).flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Turns a sum such as `1h30m` into one number with a unit, as nodes take it. Other text stays as it is.
    static func summed(_ text: String) -> String {
        let isSum = text.drop { !$0.isLetter }.contains(where: \.isNumber) && text.last?.isLetter == true
        return isSum ? shortest(text) : text
    }

    /// Spells a duration with its largest unit: `24h` becomes `1d`.
    static func shortest(_ text: String) -> String {
        DurationText.milliseconds(ofSum: text).map { DurationText.render(.milliseconds($0)) } ?? text
    }

    /// At least one.
    static func milliseconds(_ text: String, of name: String) throws -> Int {
        guard let duration = try? DurationText.parse(text.utf8.span), duration > .zero else {
            throw ValidationError("\(name): '\(text)' is not a duration such as 500ms, 5s or 1m")
        }
        return Int(duration.milliseconds)
    }
}

/// Why a command ends with another exit code than 0, and what it says on standard error.
package struct CommandFailure: Error {
    package enum Kind: Int32 {
        /// The answer is no: there is no such key, the node is degraded, it refused what was asked.
        case negative = 1
        /// Arguments or settings are wrong.
        case usage = 2
        /// No node answered.
        case unreachable = 3
        /// The token is missing, wrong, or may not do this.
        case forbidden = 4
    }

    package let kind: Kind
    package let message: String
    /// The node has answered with a server error, so further requests are likely to fail too.
    let isOutage: Bool
    var refused: [RefusedValue] = []
    /// The HTTP status of the node's answer, if there was one.
    var status: Int?

    /// A request about another job would fail too. A token may be bound to some queues, so a 403 is no such case.
    var wouldRecur: Bool { isOutage || (kind != .negative && status != 403) }
    /// The request may have taken effect all the same.
    var isUncertain: Bool { isOutage || kind == .unreachable }

    package init(kind: Kind, message: String, isOutage: Bool = false) {
        self.kind = kind
        self.message = message
        self.isOutage = isOutage
    }

    /// Says it, and makes the program end with its code.
    package func report() -> ExitCode {
        HostProcess.writeToStandardError("tribe: \(Terminal.printable(message))\n")
        return ExitCode(kind.rawValue)
    }
}

extension ParsableCommand {
    /// Runs a command that talks to a node: what fails is said in one line, with an exit code of its own.
    package func reportingFailures(_ body: () throws -> Void) throws {
        do {
            try body()
        } catch let failure as CommandFailure {
            throw failure.namingOptions(among: CommandLine.arguments).report()
        }
    }
}
