import Reactor
import RedisCommands

// Redis answers null to a JSON.SET below a missing parent. Upstash gives an error, and its clients rely on that.

extension Reply {
    func atUpstash(to arguments: Arguments) -> Reply { arguments.isPlainDocumentSet ? orMissingParent : self }

    var orMissingParent: Reply { if case .null = self { .error(.missingParent) } else { self } }
}

extension Arguments {
    /// Whether this is a JSON.SET without NX or XX.
    var isPlainDocumentSet: Bool { count == 4 && has("json.set", at: 0) }
}

extension CommandError {
    fileprivate static let missingParent = CommandError("ERR the path's parent does not exist, or is no object")
}
