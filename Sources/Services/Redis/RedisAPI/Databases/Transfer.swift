import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands

/// Moves, copies or swaps entries between two keys of different databases or partitions.
struct Transfer: Sendable {
    enum Kind: UInt8 {
        case move, copy, copyOver, swap, moveOver
    }

    /// A change to one of the two keys. Nil stands for no entry.
    struct Write<Entry> {
        let key: [UInt8]
        let old: Entry?
        let new: Entry?
    }

    let kind: Kind
    let source: [UInt8]
    let target: [UInt8]

    /// The writes to make, given the entries under both keys. A removal comes last, so an interrupted move loses
    /// nothing.
    func writes<Entry>(source atSource: Entry?, target atTarget: Entry?) -> [Write<Entry>] {
        let there = Write(key: target, old: atTarget, new: atSource)
        let back = Write(key: source, old: atSource, new: atTarget)
        guard atSource != nil else { return kind == .swap && atTarget != nil ? [back, there] : [] }
        switch kind {
        case .move: return atTarget == nil ? [there, back] : []
        case .copy: return atTarget == nil ? [there] : []
        case .copyOver: return [there]
        case .moveOver: return [there, Write(key: source, old: atSource, new: nil)]
        case .swap: return [there, back]
        }
    }

    func call(_ command: Command) -> QueuedCommand { command.call([source, target, [kind.rawValue]]) }
}

extension Transfer {
    /// Returns nil unless the call is a MOVE or COPY to another database.
    init?(_ command: Command, _ arguments: Arguments, from database: DatabaseID) {
        guard let other = command.target(of: arguments)?.database, other != database else { return nil }
        source = database.key(for: arguments[1])
        target = other.key(for: arguments[command.keys.last])
        if command.name == "move" {
            kind = .move
        } else {
            kind = (try? KeyCommands.copyOptions(arguments).overwrites) == true ? .copyOver : .copy
        }
    }

    /// Reads the words of `call`.
    init(_ arguments: Arguments) throws(CommandError) {
        guard arguments[3].count == 1, let kind = Kind(rawValue: arguments[3][0]) else { throw .syntax }
        self.init(kind: kind, source: arguments.bytes(1), target: arguments.bytes(2))
    }
}

/// The hidden commands that carry out a transfer.
enum TransferCommands {
    static let keyed = [atOnce, read, replace]

    /// For keys that share a partition or a single node. Returns whether anything changed.
    static let atOnce = Command.hidden(
        "transfer", arity: 4, [.write], keys: .two,
        .keyed { keys, arguments throws(CommandError) in
            let source = keys.copy(of: arguments[1], isCounted: false)
            let target = keys.copy(of: arguments[2], isCounted: false)
            let writes = try Transfer(arguments).writes(source: source, target: target)
            for (index, write) in writes.enumerated() {
                do throws(CommandError) {
                    try set(write.key, to: write.new, in: keys)
                } catch {
                    let key = writes[0].key
                    if index > 0 { keys.restore(key.span, writes[0].old) }
                    throw error
                }
            }
            return .flag(!writes.isEmpty)
        })

    /// The same for keys that may be on different nodes. In a transaction it takes its turn like FLUSHALL.
    static let inSteps = Command.hidden(
        "transfer-in-steps", arity: 4, [.write, .keyspace], keys: .none,
        .steps { context, list in try await TransferRun(transfer: Transfer(list.arguments), context: context).run() })

    /// `key`: returns its version and its encoded entry, or null.
    static let read = Command.hidden(
        "transfer-read", arity: 2, [.readonly], keys: .one,
        .keyed { keys, arguments throws(CommandError) in
            guard let entry = keys.copy(of: arguments[1], isCounted: false) else { return .null }
            guard entry.kind == .bytes || entry.length <= BorrowingRun.bytesMax else { throw .tooMuchToCopy }
            return .array([.bytes(word(for: entry.version)), .bytes(entry.encoded)])
        })

    /// `key version entry`: stores the entry, or removes the key if that word is empty. Returns the new version, or
    /// null if the key does not have the expected one.
    static let replace = Command.hidden(
        "transfer-replace", arity: 4, [.write], keys: .one,
        .keyed { keys, arguments throws(CommandError) in
            guard word(for: keys.facts(of: arguments[1])?.version) == arguments.bytes(2) else { return .null }
            let entry = try? StoredEntry(decoding: arguments[3])
            if entry == nil, !arguments[3].isEmpty { throw .syntax }
            try set(arguments.bytes(1), to: entry, in: keys)
            return .bytes(word(for: keys.facts(of: arguments[1])?.version))
        })

    static func word(for version: Version?) -> [UInt8] {
        var writer = WireWriter()
        writer.append(version)
        return writer.bytes
    }

    private static func set(_ key: [UInt8], to entry: StoredEntry?, in keys: any Keyspace) throws(CommandError) {
        guard let entry else {
            keys.remove(key.span)
            return
        }
        try keys.requireDiskRoom(for: key.span)
        try keys.storeWhole(key.span, entry)
    }
}
