import Cluster
import RedisCommands
import Web

// The fixed paths of the Upstash front, as `/openapi.json` describes them.

/// The two forms of a base URL.
enum UpstashBase: String, CaseIterable {
    case plain = ""
    case database = "/db/{database}"

    fileprivate var idSuffix: String { self == .plain ? "" : "InDatabase" }
    fileprivate var summarySuffix: String { self == .plain ? "" : ", in a database" }

    fileprivate var parameters: [Operation.Parameter] {
        let detail = "The database to use instead of the token's. In 0 to 15 a command or script may use any keys."
        return self == .plain ? [] : [.path("database", .integerWithin(0...DatabaseNumber.count - 1), detail)]
    }
}

extension Operation {
    static func runCommand(_ base: UpstashBase) -> Operation {
        Operation(
            "runCommand" + base.idSuffix, "Run a Redis command" + base.summarySuffix,
            detail: """
                A command as a JSON array: ["SET","key","value"]. It can also be written as a path, /set/key/value; a \
                body then comes after the words of the path and before those of the query.
                """,
            tag: .commands, role: .authenticated, parameters: base.parameters + formats,
            body: .json(words, "A command and its arguments. Numbers are passed on exactly as written."),
            answers: [Answer(200, "What it answered.", [.json(result), raw], headers: [syncToken])] + errors,
            hasProblems: false)
    }

    static func runPipeline(_ base: UpstashBase) -> Operation {
        Operation(
            "runPipeline" + base.idSuffix, "Run several Redis commands in order" + base.summarySuffix,
            detail: """
                This is not a transaction: other clients can change keys in between, and a failed command does not \
                stop the rest.
                """,
            tag: .commands, role: .authenticated, parameters: base.parameters + formats,
            body: .json(.array(words), "Commands with their arguments."),
            answers: [
                Answer(
                    200, "The replies, in order.", [.json(.array(.oneOf([result, failure]))), raw],
                    headers: [syncToken])
            ] + errors,
            hasProblems: false)
    }

    static func runTransaction(_ base: UpstashBase) -> Operation {
        Operation(
            "runTransaction" + base.idSuffix, "Run Redis commands as a transaction" + base.summarySuffix,
            detail: "Either every command is accepted or none is. The answer is always JSON.",
            tag: .commands, role: .authenticated, parameters: base.parameters + [formats[0], formats[2]],
            body: .json(.array(words), "Commands with their arguments."),
            answers: [
                Answer(
                    200, "The replies, in order.", [.json(.array(.oneOf([result, failure])))],
                    headers: [syncToken])
            ] + errors,
            hasProblems: false)
    }

    private static let words = Schema.array(.oneOf([.string, .number, .boolean]))
    private static let result = Schema.object([
        .required(
            "result", .component(.commandResult),
            "As in RESP2: floating-point numbers are strings, and maps are arrays.")
    ])
    private static let failure = Schema.object([.required("error", .string, "The Redis error message.")])
    private static let raw = Content(type: "application/octet-stream", schema: .bytes)
    private static let syncToken = Header("Upstash-Sync-Token", "Changes with each write.")

    private static let formats: [Parameter] = [
        .header("Upstash-Encoding", .words(["base64"]), "Strings are returned in base64."),
        .header(
            "Upstash-Response-Format", .words(["json", "resp2"]), "resp2: the raw Redis protocol reply."),
        .header("Upstash-Sync-Token", .string, "Upstash's SDKs send back the last token. Tribe ignores it."),
    ]

    private static let errors: [Answer] = [
        Answer(400, "The command cannot be run, or failed.", [.json(failure)], headers: [syncToken]),
        Answer(401, "No token, or a wrong one.", [.json(failure)]),
        Answer(403, "A cross-origin request.", [.json(failure)]),
        Answer(408, "The body arrived too slowly.", [.json(failure)]),
        Answer(422, "A field cannot be read.", [.json(failure)]),
        Answer(
            429, "The token's rate limit is used up, or too many logins have failed.", [.json(failure)],
            headers: [Header("Retry-After", "Seconds to wait before another attempt.", .integer)]),
        Answer(
            503, "Out of memory, or timed out.", [.json(failure)],
            headers: [Header("Retry-After", "Seconds to wait before another attempt.", .integer)]),
    ]
}

extension OpenAPIComponent {
    static let commandResult: OpenAPIComponent = OpenAPIComponent("CommandResult") {
        .oneOf([.string, .integer64, .null, .array(.component(.commandResult))])
    }
}
