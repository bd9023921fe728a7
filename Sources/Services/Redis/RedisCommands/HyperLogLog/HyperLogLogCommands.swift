import CacheEngine
import Reactor

/// PFADD, PFCOUNT and PFMERGE.
package enum HyperLogLogCommands {
    package static let add: KeyedHandler = { keys, arguments throws(CommandError) in
        var old = try read(arguments[1], in: keys, isCounted: false)
        var hasChanged = old == nil
        var log = old.take() ?? HyperLogLog()
        for index in 2..<arguments.count where log.add(arguments[index]) { hasChanged = true }
        if hasChanged { try write(log, to: arguments[1], in: keys) }
        return .flag(hasChanged)
    }

    package static let count: KeyedHandler = { keys, arguments throws(CommandError) in
        guard arguments.count == 2 else { return .integer(try union(keys, arguments).count) }
        var result = Result<Int64, CommandError>.success(0)
        try keys.readString(arguments[1], isCounted: true) { string in
            do throws(CommandError) { result = .success(try RecentCounts.shared.count(of: string)) } catch {
                result = .failure(error)
            }
        }
        return .integer(try result.get())
    }

    /// The destination is one of the sources.
    package static let merge: KeyedHandler = { keys, arguments throws(CommandError) in
        try write(union(keys, arguments), to: arguments[1], in: keys)
        return .ok
    }

    private static func union(_ keys: any Keyspace, _ arguments: Arguments) throws(CommandError) -> HyperLogLog {
        var union = try read(arguments[1], in: keys, isCounted: true) ?? HyperLogLog()
        for index in 2..<arguments.count {
            if let log = try read(arguments[index], in: keys, isCounted: true) { union.merge(log) }
        }
        return union
    }

    private static func read(
        _ key: Span<UInt8>, in keys: any Keyspace, isCounted: Bool
    ) throws(CommandError) -> HyperLogLog? {
        var result: Result<HyperLogLog, CommandError>?
        try keys.readString(key, isCounted: isCounted) { string in
            do throws(CommandError) { result = .success(try HyperLogLog(string)) } catch { result = .failure(error) }
        }
        return try result?.get()
    }

    private static func write(_ log: HyperLogLog, to key: Span<UInt8>, in keys: any Keyspace) throws(CommandError) {
        let string = log.string
        do throws(CacheError) {
            _ = try keys.put(key, .bytes(string.span), .none, keepsDeadlines: true, condition: .always)
        } catch {
            throw CommandError(error)
        }
    }
}
