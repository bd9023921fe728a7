import CacheEngine
import Cluster
import Reactor
import RedisCommands
import Web

/// A base URL that ends in `/db/16` chooses a database. Upstash's clients append their paths to whatever base they are
/// given, so this needs no change to them.
enum UpstashPath {
    /// The length of `/db/`.
    private static let numberStart = 4

    /// The length of `/db/N` at the start of `path`, or zero.
    @inline(__always)
    static func prefixCount(of path: Span<UInt8>) -> Int {
        guard path.count > numberStart, path[3] == UInt8(ascii: "/"),
            path.extracting(first: numberStart).isEqual(to: "/db/")
        else { return 0 }
        return path.firstIndex(of: UInt8(ascii: "/"), from: numberStart) ?? path.count
    }

    /// Nil if the path names no database.
    static func database(in path: Span<UInt8>) throws(CommandError) -> DatabaseNumber? {
        let end = prefixCount(of: path)
        guard end > 0 else { return nil }
        guard let number = DecimalText.parse(path.extracting(numberStart..<end)),
            let database = DatabaseNumber(exactly: number)
        else { throw .noSuchDatabase }
        return database
    }
}

extension HTTPRequestHead {
    /// The path without `/db/N`.
    var commandPath: Span<UInt8> {
        @_lifetime(borrow self)
        get {
            let path = path
            return path.extracting(UpstashPath.prefixCount(of: path)..<path.count)
        }
    }

    /// The text between the first slash of `commandPath` and the next, or the end.
    var firstSegment: Span<UInt8> {
        @_lifetime(borrow self)
        get {
            let path = commandPath
            guard !path.isEmpty else { return path }
            return path.extracting(1..<(path.firstIndex(of: UInt8(ascii: "/"), from: 1) ?? path.count))
        }
    }
}

extension Caller {
    /// The database of a request or connection that has chosen none.
    var database: DatabaseNumber {
        if case .token(let token) = self { token.database } else { .zero }
    }
}

extension CommandError {
    /// Ends every error that a durable database would avoid.
    static let databaseAdvice = "use database 0, which keeps its keys together"

    var hasDatabaseAdvice: Bool { text.hasSuffix(Self.databaseAdvice) }
}
