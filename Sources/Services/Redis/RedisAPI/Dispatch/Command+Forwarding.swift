import CacheEngine
import Reactor
import RedisCommands
import Replication

// The forwarder's questions about a command.
extension Command {
    /// See `Work.isHeavy`.
    var isHeavy: Bool { flags.contains(.heavy) }

    /// Whether its time may follow the size of a stored value. A deletion frees that memory only once.
    var mayScan: Bool { isMeasured && !isDeletion }

    /// See `Work.needsContents`. A structure is replaced whole, so a change to one that seems absent would undo all
    /// that its hidden entry holds.
    func needsContents(_ arguments: Arguments) -> Bool {
        guard !isScript, flags.isDisjoint(with: [.readsStructures, .storesStructure]) else { return true }
        switch group {
        case .string, .bitmap, .hyperloglog:
            if case .set = handler { return (try? StringOptions(set: arguments))?.guardsOldValue == true }
            return flags.contains(.write) && !flags.contains(.overwrites)
        case .list, .hash, .set, .sortedSet, .stream, .json, .geo: return true
        case .generic where self === TransferCommands.replace:
            return (try? StoredEntry(decoding: arguments[3])).map { $0.kind != .bytes } ?? false
        case .generic, .connection, .server, .pubsub, .transactions, .scripting, .cluster: return false
        }
    }
}

extension Forwarder {
    /// Runs a change and reports its outcome, with whether it touched a structure (cache rule: second replica).
    @inline(__always)
    func runChange(as number: ForwardNumber, in keyspace: ShardKeyspace, _ body: () -> Reply) {
        keyspace.hasTouchedStructure = false
        let outcome = CommandWork.bounded(body())
        handleOutcome(number, outcome, changesStructure: keyspace.hasTouchedStructure)
    }
}

extension [QueuedCommand] {
    /// A transaction has at most this many scans in flight, unless they are in one partition.
    static var scansMax: Int { 100 }
    /// Queue libraries add jobs in bulk with a quick script for each, so only very many scripts are heavy.
    private static var heavyScriptsMin: Int { 10_000 }

    var scanCount: Int { count { $0.command.mayScan && !$0.list.arguments.replacesDocument } }

    /// See `Work.isHeavy`. The size of a reply limits commands such as `HGETALL`, but not those that read a whole value
    /// or search an area for a short reply.
    var areHeavy: Bool {
        let wholeReads = count {
            ($0.command.flags.contains(.readsWholeValue) || $0.command.group == .json || $0.command.isAreaSearch)
                && !$0.list.arguments.replacesDocument
        }
        return contains(where: \.command.isHeavy) || wholeReads > Self.scansMax
            || count(where: \.command.isScript) >= Self.heavyScriptsMin
    }
}

extension Command {
    fileprivate var isAreaSearch: Bool { name.hasPrefix("geosearch") || name.hasPrefix("georadius") }
}
