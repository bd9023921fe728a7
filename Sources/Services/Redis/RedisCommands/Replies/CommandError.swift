package import CacheEngine
package import Cluster
package import Reactor

/// Why a command was not done, in the words of Redis 7: clients look at them. The first word is a code.
package struct CommandError: Error, Equatable, Sendable {
    /// The errors that the node itself reacts to.
    package enum Kind: Sendable {
        case other
        /// No node could run the command just now, so it may be sent again.
        case unavailable
        case outOfMemory
        case forbidden
    }

    package let text: String

    package init(_ text: String) { self.text = text }

    /// The kind follows from the text, because only the text travels between nodes and through scripts.
    package var kind: Kind {
        Self.kinds.first { text.utf8.starts(with: $0.code.utf8) }?.kind ?? .other
    }

    private static let kinds: [(code: String, kind: Kind)] = [
        ("CLUSTERDOWN ", .unavailable), ("TRYAGAIN ", .unavailable), ("LOADING ", .unavailable), ("OOM ", .outOfMemory),
        ("NOPERM ", .forbidden),
    ]

    package static let syntax = CommandError("ERR syntax error")
    package static let wrongType = CommandError("WRONGTYPE Operation against a key holding the wrong kind of value")
    package static let notAnInteger = CommandError("ERR value is not an integer or out of range")
    package static let notAFloat = CommandError("ERR value is not a valid float")
    package static let overflow = CommandError("ERR increment or decrement would overflow")
    package static let outOfMemory = CommandError("OOM command not allowed when used memory > 'maxmemory'.")
    package static let replyTooLarge = replyExceeds(Reply.copiedMax)

    /// The error for an addition that finds no room, with advice on a database that has taken much of it.
    package static func outOfMemory(crowdedBy large: DatabaseID?) -> CommandError {
        large.map { CommandError("\(outOfMemory.text) \($0.crowdingAdvice)") } ?? outOfMemory
    }

    package static func replyExceeds(_ bytesMax: Int) -> CommandError {
        CommandError("\(replyExceedsPrefix) \(bytesMax) bytes: ask for less at once")
    }

    private static let replyExceedsPrefix = "ERR the strings of a reply have at most"

    /// Whether this error stands for a reply that exceeded a fixed size limit.
    package var isAboutReplySize: Bool { self == .noRoomForReply || text.hasPrefix(Self.replyExceedsPrefix) }

    /// Short: there may be one for each command of a transaction.
    package static let noRoomForReply = CommandError("ERR no room for this reply")
    package static let sameObjects = CommandError("ERR source and destination objects are the same")
    package static let noSuchKey = CommandError("ERR no such key")
    package static let stringTooLong = CommandError("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
    package static let execAborted = CommandError("EXECABORT Transaction discarded because of previous errors.")
    package static let noSuchDatabase = CommandError("ERR DB index is out of range")
    package static let keyTooLong = CommandError("ERR a key has at most \(CacheKey.lengthMax) bytes")

    package static func arity(_ name: String) -> CommandError {
        CommandError("ERR wrong number of arguments for '\(name)' command")
    }

    package static func invalidExpire(_ name: String) -> CommandError {
        CommandError("ERR invalid expire time in '\(name)' command")
    }

    /// The error for an unknown command. Like Redis, it quotes each word up to its first zero byte, and at most 128
    /// bytes in total.
    package static func unknown(_ arguments: Arguments) -> CommandError {
        var list = ""
        var index = 1
        while index < arguments.count, list.utf8.count < namedMax {
            list += "'\(repeated(arguments[index], max: namedMax - list.utf8.count))' "
            index += 1
        }
        let name = repeated(arguments[0], max: namedMax)
        return CommandError("ERR unknown command '\(name)', with args beginning with: \(list)")
    }

    /// A word of a client's, as errors repeat it: what comes before a zero byte.
    package static func repeated(_ word: Span<UInt8>, max: Int = namedMax) -> String {
        let kept = word.extracting(first: min(word.firstIndex(of: 0) ?? word.count, max))
        return String(decoding: [UInt8](span: kept), as: UTF8.self)
    }

    package static let namedMax = 128

    package init(_ failure: CacheError) {
        switch failure {
        case .notAnInteger: self = .notAnInteger
        case .overflow: self = .overflow
        case .wrongKind: self = .wrongType
        case .full: self = .outOfMemory
        case .crowded(let large): self = .outOfMemory(crowdedBy: large)
        case .diskShort:
            self = CommandError("OOM the disk of this durable database is nearly full: delete keys, or free disk space")
        case .tooLarge: self = CommandError("OOM the entry alone is larger than the memory for the cache")
        case .hashTaken: self = CommandError("ERR another key has the same hash as this one: use another name")
        case .noAddressSpace: preconditionFailure("only a start asks for addresses")
        }
    }
}
