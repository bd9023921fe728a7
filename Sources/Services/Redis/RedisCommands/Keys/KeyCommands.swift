package import CacheEngine
package import Cluster
package import Reactor

package enum KeyCommands {
    package static let delete: KeyedHandler = { keys, arguments throws(CommandError) in
        var count = 0
        for index in 1..<arguments.count where keys.remove(arguments[index]) { count += 1 }
        return .integer(count)
    }

    package static let exists: KeyedHandler = { keys, arguments throws(CommandError) in
        var count = 0
        for index in 1..<arguments.count where keys.facts(of: arguments[index], isCounted: true) != nil { count += 1 }
        return .integer(count)
    }

    package static let touch: KeyedHandler = { keys, arguments throws(CommandError) in
        var count = 0
        for index in 1..<arguments.count where keys.recordUse(arguments[index]) { count += 1 }
        return .integer(count)
    }

    package static let type: KeyedHandler = { keys, arguments throws(CommandError) in
        .status(keys.facts(of: arguments[1], isCounted: true)?.kind.typeName ?? "none")
    }

    /// False: it is not to be overwritten, and there is an entry under the new name.
    package static func rename(
        _ keys: any Keyspace, _ arguments: Arguments, overwrites: Bool
    ) throws(CommandError) -> Bool {
        let old = arguments[1]
        let new = arguments[2]
        guard let entry = keys.copy(of: old, isCounted: false) else { throw .noSuchKey }
        guard !isSame(old, new) else { return overwrites }
        guard overwrites || keys.facts(of: new) == nil else { return false }
        // The new key comes first, because a tree's journal names the old one.
        do throws(CacheError) {
            try keys.checkDisk(for: new)
            try keys.store(new, moved: entry)
        } catch {
            throw CommandError(error)
        }
        keys.remove(old)
        return true
    }

    package static let copy: KeyedHandler = { keys, arguments throws(CommandError) in
        let source = arguments[1]
        let destination = arguments[2]
        let overwrites = try copyOptions(arguments).overwrites
        guard !isSame(source, destination) else { throw .sameObjects }
        guard let entry = keys.copy(of: source), overwrites || keys.facts(of: destination) == nil else {
            return .integer(0)
        }
        try keys.storeWhole(destination, entry)
        return .integer(1)
    }

    package static func copyOptions(_ arguments: Arguments) throws(CommandError) -> (
        overwrites: Bool, database: DatabaseNumber?
    ) {
        var overwrites = false
        var database: DatabaseNumber?
        var index = 3
        while index < arguments.count {
            if arguments.has("replace", at: index) {
                overwrites = true
            } else if arguments.has("db", at: index), index + 1 < arguments.count {
                index += 1
                database = try arguments.database(index)
            } else {
                throw .syntax
            }
            index += 1
        }
        return (overwrites, database)
    }

    private static func isSame(_ one: Span<UInt8>, _ other: Span<UInt8>) -> Bool {
        one.count == other.count && one.indices.allSatisfy { one[$0] == other[$0] }
    }
}

extension Keyspace {
    /// Stores an entry with all that it has.
    package func storeWhole(_ key: Span<UInt8>, _ entry: StoredEntry) throws(CommandError) {
        do throws(CacheError) {
            try store(key, entry)
        } catch {
            throw CommandError(error)
        }
    }
}

extension ValueKind {
    /// The kind of this name, in any case. Upstash calls a document `json`.
    package init?(typeName word: Int, of arguments: Arguments) {
        let name = arguments.has("json", at: word) ? "rejson-rl" : arguments.text(word).lowercased()
        guard let kind = Self.allCases.first(where: { $0.typeName.description.lowercased() == name }) else {
            return nil
        }
        self = kind
    }
}
