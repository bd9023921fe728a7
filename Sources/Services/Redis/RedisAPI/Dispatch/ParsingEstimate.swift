import Reactor
import RedisCommands

/// The bytes of JSON that a transaction would parse, since each of its commands reads its whole document again. A
/// transaction cannot pause, so a cluster refuses one that would stall its node for long (cache rule: heavy commands).
///
/// Growth counts only while it is certain. Any command that removes values may undo all of it, and one that empties a
/// container may leave nothing of the stored document either.
struct ParsingEstimate {
    private struct Document {
        /// The length before the transaction, or after the whole document was last replaced.
        let base: Int
        var growth = 0
        /// The length of each path and its last value. Setting a path again adds only the difference.
        var setLengths: [[UInt8]: Int] = [:]
        var appendedLengths: [[UInt8]: Int] = [:]

        var length: Int { base + growth }

        mutating func set(_ path: [UInt8], valueLength: Int) {
            let length = path.count + valueLength
            growth += length - (setLengths.updateValue(length, forKey: path) ?? 0)
            // The new value replaces what was appended at its path.
            growth -= appendedLengths.removeValue(forKey: path) ?? 0
        }

        /// An object sets each of its members, and deletes those that are null.
        mutating func merge(_ patch: [UInt8], at path: [UInt8]) {
            guard let parsed = try? JSONDocument(patch), var members = parsed.root.members else {
                return set(path, valueLength: patch.count)
            }
            while let member = members.next() {
                if member.value.isNull {
                    self = Document(base: base)
                } else {
                    set(path + ".\(member.name.string ?? "")".utf8, valueLength: member.value.span.count)
                }
            }
        }
    }

    private var documents: [[UInt8]: Document] = [:]
    private var bytes = 0

    /// About five seconds of parsing.
    static let bytesMax = 3_000_000_000
    private static let removals: Set = ["json.del", "json.forget", "json.arrpop"]
    private static let emptyings: Set = ["json.clear", "json.arrtrim"]

    /// - Parameter length: gives the stored length of a key.
    static func isTooHigh(for commands: [QueuedCommand], length: (Span<UInt8>) -> Int) -> Bool {
        var estimate = ParsingEstimate()
        for queued in commands where queued.command.group == .json || queued.command.isDeletion {
            let arguments = queued.list.arguments
            for index in queued.command.keys.indexes(in: arguments) {
                let key = arguments.bytes(index)
                var document = estimate.documents.removeValue(forKey: key) ?? Document(base: length(key.span))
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
            document = Document(base: max(arguments[3].count, arguments.count > 4 ? document.length : 0))
            return
        }
        guard !command.isDeletion, !arguments.deletesDocument else {
            document = Document(base: 0)
            return
        }

        bytes += document.length
        if Self.removals.contains(command.name) { document = Document(base: document.base) }
        if Self.emptyings.contains(command.name) { document = Document(base: 0) }
        guard command.flags.contains(.denyOOM), index + 2 < arguments.count else { return }
        guard command.flags.contains(.createsDocument) else {
            // The increments and products of numbers hardly change a length.
            guard !command.name.hasPrefix("json.num") else { return }
            let length = (index + 2..<arguments.count).reduce(0) { $0 + arguments[$1].count + 1 }
            document.growth += length
            document.appendedLengths[arguments.bytes(index + 1), default: 0] += length
            return
        }

        let path = arguments.bytes(index + 1)
        if command.name == "json.merge" {
            document.merge(arguments.bytes(index + 2), at: path)
        } else {
            document.set(path, valueLength: arguments[index + 2].count)
        }
    }
}

extension Arguments {
    /// Whether this is a JSON.SET of a whole document, which parses only its argument.
    var replacesDocument: Bool { count >= 4 && has("json.set", at: 0) && (has("$", at: 2) || has(".", at: 2)) }

    fileprivate var deletesDocument: Bool {
        (has("json.del", at: 0) || has("json.forget", at: 0)) && (count == 2 || has("$", at: 2) || has(".", at: 2))
    }
}

extension CommandError {
    static let tooMuchParsing = CommandError(
        "ERR these commands were not run, because they would stall their node: each JSON command reads its whole "
            + "document, here over 3 GB in all. Use smaller documents, or fewer commands in a transaction")
}
