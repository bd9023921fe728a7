import Reactor
import RedisCommands

/// The bytes of JSON that a transaction would parse, since each of its commands reads its whole document again. A
/// transaction cannot pause, so a cluster refuses one that would stall its node for long (Cache rule 39).
struct ParsingEstimate {
    private struct Document {
        var length: Int
        /// The longest value that was set at each path. Setting a path again adds nothing to the document.
        var setLengths: [[UInt8]: Int] = [:]
    }

    private var documents: [[UInt8]: Document] = [:]
    private var bytes = 0

    /// About five seconds of parsing.
    static let bytesMax = 3_000_000_000

    /// - Parameter length: gives the stored length of a key.
    static func isTooHigh(for commands: [QueuedCommand], length: (Span<UInt8>) -> Int) -> Bool {
        var estimate = ParsingEstimate()
        for queued in commands where queued.command.group == .json {
            let arguments = queued.list.arguments
            for index in queued.command.keys.indexes(in: arguments) {
                let key = arguments.bytes(index)
                var document = estimate.documents.removeValue(forKey: key) ?? Document(length: length(key.span))
                estimate.add(queued.command, arguments, keyAt: index, to: &document)
                estimate.documents[key] = document
            }
            if estimate.bytes > bytesMax { return true }
        }
        return false
    }

    private mutating func add(_ command: Command, _ arguments: Arguments, keyAt index: Int, to document: inout Document)
    {
        guard !arguments.replacesDocument else {
            // With NX, the old document may stay.
            document = Document(length: max(arguments[3].count, arguments.count > 4 ? document.length : 0))
            return
        }
        bytes += document.length
        guard command.flags.contains(.denyOOM), index + 2 < arguments.count else { return }
        guard command.flags.contains(.createsDocument) else {
            // The increments and products of numbers hardly change a length.
            guard !command.name.hasPrefix("json.num") else { return }
            for word in index + 2..<arguments.count { document.length += arguments[word].count + 1 }
            return
        }

        // Another patch at the same path may add other members.
        let path = arguments.bytes(index + 1) + (command.name == "json.merge" ? arguments.bytes(index + 2) : [])
        let growth = arguments[index + 1].count + arguments[index + 2].count - (document.setLengths[path] ?? 0)
        guard growth > 0 else { return }
        document.length += growth
        document.setLengths[path, default: 0] += growth
    }
}

extension Arguments {
    /// Whether this is a JSON.SET of a whole document, which parses only its argument.
    var replacesDocument: Bool { count >= 4 && has("json.set", at: 0) && (has("$", at: 2) || has(".", at: 2)) }
}

extension CommandError {
    static let tooMuchParsing = CommandError(
        "ERR these commands were not run, because they would stall their node: each JSON command reads its whole "
            + "document, here over 3 GB in all. Use smaller documents, or fewer commands in a transaction")
}
