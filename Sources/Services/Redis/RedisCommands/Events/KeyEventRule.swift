package import CacheEngine
package import Reactor

/// How the changes that one command makes become the keyspace events of Redis 7.0.
///
/// A rule only names events. Whether there are any, and for which keys, follows from the changes that an
/// `ObservedKeyspace` saw. Events that any command can cause (`del`, `expire`, `persist`, `new`) need no rule.
package struct KeyEventRule: Sendable {
    private typealias Naming = @Sendable (Arguments) -> String

    private let type: KeyEventTypes
    /// The event of a key that was written or edited.
    private let name: Naming
    private var shape = Shape.plain

    private enum Shape {
        case plain
        /// Redis announces the command even if the value stays as it was. The key is this word.
        case always(index: Int)
        /// The handler may write the key several times.
        case once
        /// Word 2 gets the entry of word 1, and counts as new even if it replaces one. `from`: the event of word 1.
        case whole(from: String?)
        /// An item goes from the list of word 1 to that of word 2. This is the event of the source.
        case listMove(from: Naming)
        case setMove
        /// XADD may also trim.
        case streamAdd
    }

    /// Nil if the command causes no events.
    package static func of(_ command: String) -> KeyEventRule? { rules[command] }

    package func events(
        of effects: [ObservedKeyspace.Effect], _ arguments: Arguments, _ reply: Reply, _ keys: any Keyspace
    ) -> [KeyEvent] {
        let name = name(arguments)
        let plain = { effects.flatMap { events(of: $0, named: name) } }
        switch shape {
        case .plain: return plain()
        case .always(let index):
            guard effects.isEmpty, keys.facts(of: arguments[index]) != nil else { return plain() }
            return [KeyEvent(type, name, arguments.bytes(index))]
        case .once: return effects.first.map { events(of: $0, named: name) } ?? []
        case .whole(let from):
            guard !effects.isEmpty else { return [] }
            let departure = from.map { [KeyEvent(type, $0, arguments.bytes(1))] } ?? []
            return [KeyEvent(.new, "new", arguments.bytes(2))] + departure + [KeyEvent(type, name, arguments.bytes(2))]
        case .listMove(let from):
            if case .null = reply { return [] }
            let source = arguments.bytes(1)
            return creations(effects.filter { $0.key != source })
                + [KeyEvent(type, name, arguments.bytes(2)), KeyEvent(type, from(arguments), source)]
                + (keys.facts(of: source.span) == nil ? [KeyEvent(.generic, "del", source)] : [])
        case .setMove:
            let source = arguments.bytes(1)
            return effects.filter { $0.key == source }.flatMap { events(of: $0, named: "srem") }
                + effects.filter { $0.key != source }.flatMap { events(of: $0, named: name) }
        case .streamAdd:
            // A new stream starts with its header.
            guard case .edited(let before, let after)? = effects.first?.kind, after <= max(before, 1) else {
                return plain()
            }
            return plain() + [KeyEvent(type, "xtrim", arguments.bytes(1))]
        }
    }

    private func creations(_ effects: [ObservedKeyspace.Effect]) -> [KeyEvent] {
        effects.filter(\.isNew).map { KeyEvent(.new, "new", $0.key) }
    }

    private func events(of effect: ObservedKeyspace.Effect, named name: String) -> [KeyEvent] {
        let own = creations([effect]) + [KeyEvent(type, name, effect.key)]
        let generic = { [KeyEvent(.generic, $0, effect.key)] }
        switch effect.kind {
        case .written(let setsDeadline): return setsDeadline ? own + generic("expire") : own
        case .edited(_, let after): return after == 0 ? own + generic("del") : own
        case .removed: return generic("del")
        case .deadlineSet: return generic("expire")
        case .deadlineRemoved: return generic("persist")
        }
    }
}

// MARK: - The table

extension KeyEventRule {
    private static let rules = Dictionary(
        uniqueKeysWithValues: generic + strings + lists + hashes + keyed + streams + documents)

    private typealias Rows = [(String, KeyEventRule)]

    private static let generic: Rows =
        rows(.generic, "del delex unlink getdel getex expire pexpire expireat pexpireat persist")
        + rows(.generic, "rename renamenx", as: "rename_to", .whole(from: "rename_from"))
        + rows(.generic, "copy", as: "copy_to", .whole(from: nil))
        // Each half of a transfer between partitions knows only its own key, like the halves of Redis' MIGRATE.
        + rows(.generic, "transfer-replace", as: "restore")

    private static let strings: Rows =
        rows(.string, "set setex psetex setnx getset mset msetnx bitop", as: "set")
        + rows(.string, "incr decr incrby decrby", as: "incrby") + rows(.string, "incrbyfloat setrange")
        + rows(.string, "append", .always(index: 1)) + rows(.string, "setbit bitfield", as: "setbit", .once)
        + rows(.string, "pfadd") + rows(.string, "pfmerge", as: "pfadd", .always(index: 1))

    private static let lists: Rows =
        rows(.list, "lpush lpushx", as: "lpush") + rows(.list, "rpush rpushx", as: "rpush")
        + rows(.list, "lpop blpop", as: "lpop") + rows(.list, "rpop brpop", as: "rpop")
        + rows(.list, "linsert lrem") + rows(.list, "lset ltrim", .always(index: 1))
        + rows(.list, "sort", as: "sortstore")
        + rows(.list, "lmpop blmpop") { isFirstChoice("left", $0) ? "lpop" : "rpop" }
        + rows(.list, "rpoplpush brpoplpush", as: "lpush", .listMove { _ in "rpop" })
        + rows(.list, "lmove blmove", .listMove { $0.has("left", at: 3) ? "lpop" : "rpop" }) {
            $0.has("left", at: 4) ? "lpush" : "rpush"
        }

    private static let hashes: Rows =
        rows(.hash, "hset hmset", as: "hset", .always(index: 1)) + rows(.hash, "hsetnx", as: "hset")
        + rows(.hash, "hincrby hincrbyfloat", .always(index: 1)) + rows(.hash, "hdel hgetdel", as: "hdel")
        + rows(.hash, "hexpire hpexpire hexpireat hpexpireat", as: "hexpire") + rows(.hash, "hpersist")
        + rows(.hash, "hgetex") { $0.has("persist", at: 2) ? "hpersist" : "hexpire" }
        + rows(.hash, "hsetex", as: "hset") + rows(.hash, "hash-sweep", as: "hexpired")

    private static let keyed: Rows =
        rows(.set, "sadd srem spop sinterstore sunionstore sdiffstore") + rows(.set, "smove", as: "sadd", .setMove)
        + rows(.sortedSet, "zadd") { isIncrement($0) ? "zincr" : "zadd" }
        + rows(.sortedSet, "zincrby", as: "zincr") + rows(.sortedSet, "geoadd", as: "zadd")
        + rows(.sortedSet, "zrem zremrangebyrank zremrangebyscore zremrangebylex")
        + rows(.sortedSet, "zrangestore zunionstore zinterstore zdiffstore geosearchstore")
        + rows(.sortedSet, "georadius georadiusbymember", as: "georadiusstore")
        + rows(.sortedSet, "zpopmin bzpopmin", as: "zpopmin") + rows(.sortedSet, "zpopmax bzpopmax", as: "zpopmax")
        + rows(.sortedSet, "zmpop bzmpop") { isFirstChoice("min", $0) ? "zpopmin" : "zpopmax" }

    private static let streams: Rows =
        rows(.stream, "xadd", .streamAdd) + rows(.stream, "xtrim xdel") + rows(.stream, "xsetid", .always(index: 1))
        + rows(.stream, "xgroup|create xgroup|destroy xgroup|createconsumer xgroup|delconsumer")
        + rows(.stream, "xgroup|setid", .always(index: 2))

    private static let documents: Rows =
        rows(.module, "json.set json.mset json.merge json.clear json.toggle json.numincrby json.nummultby")
        + rows(.module, "json.strappend json.arrappend json.arrinsert json.arrpop json.arrtrim")
        + rows(.module, "json.del json.forget", as: "json.del")

    /// Without `event`, each command names its own.
    private static func rows(
        _ type: KeyEventTypes, _ commands: String, as event: String? = nil, _ shape: Shape = .plain
    ) -> Rows {
        commands.split(separator: " ").flatMap { command in
            let name = event ?? String(command.map { $0 == "|" ? "-" : $0 })
            return rows(type, String(command), shape) { _ in name }
        }
    }

    private static func rows(
        _ type: KeyEventTypes, _ commands: String, _ shape: Shape = .plain, name: @escaping Naming
    ) -> Rows {
        commands.split(separator: " ").map { (String($0), KeyEventRule(type: type, name: name, shape: shape)) }
    }

    /// The direction of LMPOP or ZMPOP is the last word, or stands before `COUNT n`.
    private static func isFirstChoice(_ word: StaticString, _ arguments: Arguments) -> Bool {
        let last = arguments.count - 1
        return arguments.has(word, at: DecimalText.parse(arguments[last]) == nil ? last : last - 2)
    }

    /// With INCR, ZADD takes a single score and member, so all words before those are options.
    private static func isIncrement(_ arguments: Arguments) -> Bool {
        for index in 2..<arguments.count {
            if arguments.has("incr", at: index) { return true }
            let isOption = (["nx", "xx", "gt", "lt", "ch"] as [StaticString]).contains { arguments.has($0, at: index) }
            if !isOption { break }
        }
        return false
    }
}
