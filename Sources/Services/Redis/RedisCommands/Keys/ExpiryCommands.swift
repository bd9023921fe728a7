package import CacheEngine
package import Reactor

package enum ExpiryCommands {
    /// Under which circumstances EXPIRE does anything.
    struct Conditions: OptionSet {
        let rawValue: UInt8

        static let ifNone = Conditions(rawValue: 1)
        static let ifSome = Conditions(rawValue: 2)
        static let ifLater = Conditions(rawValue: 4)
        static let ifEarlier = Conditions(rawValue: 8)

        init(rawValue: UInt8) {
            self.rawValue = rawValue
        }

        init(_ arguments: Arguments, from first: Int) throws(CommandError) {
            self = []
            for index in first..<arguments.count {
                if arguments.has("nx", at: index) {
                    insert(.ifNone)
                } else if arguments.has("xx", at: index) {
                    insert(.ifSome)
                } else if arguments.has("gt", at: index) {
                    insert(.ifLater)
                } else if arguments.has("lt", at: index) {
                    insert(.ifEarlier)
                } else {
                    throw CommandError("ERR Unsupported option \(CommandError.repeated(arguments[index], max: .max))")
                }
            }
            guard !contains(.ifNone) || self == .ifNone else {
                throw CommandError("ERR NX and XX, GT or LT options at the same time are not compatible")
            }
            guard !isSuperset(of: [.ifLater, .ifEarlier]) else {
                throw CommandError("ERR GT and LT options at the same time are not compatible")
            }
        }

        /// `current`: milliseconds since 1970; 0: the key never expires, which is later than any time.
        func areMet(current: UInt64, new: UInt64) -> Bool {
            if contains(.ifNone), current != 0 { return false }
            if contains(.ifSome), current == 0 { return false }
            if contains(.ifLater), current == 0 || new <= current { return false }
            if contains(.ifEarlier), current != 0, new >= current { return false }
            return true
        }
    }

    package static func expire(
        _ keys: any Keyspace, _ arguments: Arguments, _ unit: ExpireTime.Unit, after base: UInt64, name: String
    ) throws(CommandError) -> Reply {
        let conditions = try Conditions(arguments, from: 3)
        let time = try ExpireTime(arguments.integer(2), unit, after: base, name: name)
        let key = arguments[1]
        guard let facts = keys.facts(of: key) else {
            keys.removeHidden(key)
            return .integer(0)
        }
        let deadlines = time.deadlines
        guard conditions.areMet(current: facts.deadlines.expiresAt, new: deadlines.expiresAt) else {
            return .integer(0)
        }
        guard !time.isPast(keys.now) else { return .flag(keys.remove(key)) }
        return .flag(try set(deadlines, of: key, keys))
    }

    private static func set(
        _ deadlines: Deadlines, of key: Span<UInt8>, _ keys: any Keyspace
    ) throws(CommandError) -> Bool {
        do throws(CacheError) {
            return try keys.setDeadlines(key, deadlines)
        } catch {
            throw CommandError(error)
        }
    }

    package static let persist: KeyedHandler = { keys, arguments throws(CommandError) in
        let key = arguments[1]
        guard let facts = keys.facts(of: key), facts.deadlines.expiresAt != 0 else { return .integer(0) }
        return .flag(try set(.none, of: key, keys))
    }

    /// Applies `read` to the key's expiry time, in milliseconds since 1970. Replies with -2 if the key does not exist,
    /// and -1 if it never expires.
    package static func time(_ keys: any Keyspace, _ arguments: Arguments, _ read: (UInt64) -> UInt64) -> Reply {
        guard let facts = keys.facts(of: arguments[1], isCounted: true) else { return .integer(-2) }
        guard facts.deadlines.expiresAt != 0 else { return .integer(-1) }
        return .integer(Int64(read(facts.deadlines.expiresAt)))
    }

    /// The nearest number of seconds.
    package static func seconds(_ milliseconds: UInt64) -> UInt64 { (milliseconds + 500) / 1_000 }
}
