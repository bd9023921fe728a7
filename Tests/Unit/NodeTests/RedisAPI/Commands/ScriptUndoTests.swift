import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Structures
import TestSupport
import Testing

@testable import Node
@testable import RedisAPI

/// A wrong undo is silent, so this compares every byte after random scripts that are ended at a random command.
@Suite struct ScriptUndoTests {
    /// By the type of `K`. `O` is another key of that type and `A` one of any type. `N` is a small number, `I` an
    /// index, `M` a member and `V` a value. The first command of each type fills it.
    private static let commands: [ValueKind: [String]] = [
        .bytes: ["APPEND K V", "SET K V", "SET K V PX 900000", "SETRANGE K N V", "SETBIT K N 1", "GETDEL K", "INCR K"],
        .list: [
            "RPUSH K V", "LPUSH K V M V", "LPOP K", "RPOP K N", "LSET K I V", "LTRIM K 1 -2", "LTRIM K N -1",
            "LPUSH K M", "LREM K 0 M", "LINSERT K BEFORE M V", "LMOVE K O LEFT RIGHT", "RPOPLPUSH K K",
            "SORT K ALPHA STORE O",
        ],
        .hash: [
            "HSET K M V", "HSET K M V M V", "HDEL K M M M", "HINCRBY K count N", "HSETNX K M V",
            "HEXPIRE K 900 FIELDS 2 M M", "HPERSIST K FIELDS 1 M", "HGETDEL K FIELDS 1 M", "HPEXPIREAT K 1 FIELDS 1 M",
        ],
        .set: [
            "SADD K M", "SREM K M M M", "SPOP K", "SPOP K N", "SMOVE K O M", "SUNIONSTORE K K O", "SDIFFSTORE K K O",
        ],
        .sortedSet: [
            "ZADD K N M", "ZINCRBY K N M", "ZREM K M M", "ZPOPMIN K", "ZPOPMAX K N", "ZREMRANGEBYSCORE K 0 N",
            "ZREMRANGEBYRANK K I I", "ZUNIONSTORE K 2 K O", "ZRANGESTORE O K 0 N", "GEOADD K 4 N M",
        ],
        .stream: [
            "XADD K * M V", "XADD K MAXLEN N * M V", "XTRIM K MAXLEN N", "XGROUP CREATE K group 0",
            "XREADGROUP GROUP group M COUNT N STREAMS K >", "XAUTOCLAIM K group M 0 0", "XGROUP DESTROY K group",
        ],
        .document: [
            #"JSON.MERGE K $ {"M":"V"}"#, #"JSON.SET K $.M "V""#, "JSON.DEL K $.M", "JSON.CLEAR K $", "JSON.SET K $ {}",
        ],
    ]
    private static let forAnyType = [
        "DEL K", "UNLINK K A", "RENAME K O", "RENAME K A", "COPY K O REPLACE", "PEXPIRE K 900000", "PERSIST K",
        "PEXPIREAT K 1", "MSET K V A V",
    ]
    private static let kinds = commands.keys.sorted { $0.rawValue < $1.rawValue }
    /// Members of each type's keys at the start: none, flat, about 1 KiB, and trees of two and three levels.
    private static let sizes = [0, 3, 28, 40, 400, 6_000]

    private struct Dice {
        var random: SeededRandom
        /// The keys of other tests of this node have other names.
        let prefix: String

        func key(_ kind: ValueKind, _ size: Int) -> String { "\(prefix):\(kind):\(size)" }

        mutating func pick<Item>(_ items: [Item]) -> Item { items.randomElement(using: &random)! }

        mutating func call(_ template: String, _ kind: ValueKind, _ size: Int, member: Int? = nil) -> String {
            let words = template.split(separator: " ").enumerated().map { index, word -> String in
                guard index > 0, word.count == 1 || word.contains("\"") || word.contains("$") else { return "\(word)" }
                return word.map { draw($0, kind, size, member) }.joined()
            }
            return "redis.pcall('\(words.joined(separator: "', '"))')\n"
        }

        private mutating func draw(_ letter: Character, _ kind: ValueKind, _ size: Int, _ member: Int?) -> String {
            switch letter {
            case "K": key(kind, size)
            case "O": key(kind, pick(sizes))
            case "A": key(pick(kinds), pick(sizes))
            case "N": "\(pick([0, 1, 2, 5, 9, 30, 80]))"
            case "I": "\(Int.random(in: -size...size, using: &random))"
            case "M": "member-of-many-bytes-\(member ?? Int.random(in: 0...size + 3, using: &random))"
            case "V": String(repeating: pick(["a", "b"]), count: member == nil ? pick([1, 9, 30, 200, 1_500]) : 9)
            default: String(letter)
            }
        }

        /// Some scripts keep to a few keys, so that their edits outgrow what an `InPlaceUndo` records.
        mutating func script() -> String {
            let keys = (0..<pick([1, 3, 40])).map { _ in (pick(kinds), pick(sizes)) }
            return (0..<Int.random(in: 1...pick([4, 30, 300]), using: &random)).map { _ in
                let (kind, size) = pick(keys)
                return call(pick(pick(Array(repeating: commands[kind]!, count: 15) + [forAnyType])), kind, size)
            }.joined()
        }
    }

    private struct Held: Equatable {
        let kind: ValueKind
        let deadlines: Deadlines
        let bytes: [UInt8]
    }

    private let loop = TestNode.forTranscripts.context.loopSet.loops[0]

    private func run(_ text: String, in database: DatabaseID) -> CommandError? {
        loop.wait { [loop] in
            let executor = LoopRedis.of(loop).executor
            let list = ArgumentList(["EVAL", text, "0"].map { Array($0.utf8) })
            let reply = CommandExecutor.reply { () throws(CommandError) in
                try executor.scripts.evaluate(list.arguments, ScriptScope(database: database), on: executor.keyspace)
            }
            return if case .error(let error) = reply { error } else { nil }
        }
    }

    private func held(_ names: [String], in database: DatabaseID) -> [String: Held] {
        loop.wait { [loop] in
            var found: [String: Held] = [:]
            for name in names {
                let key = database.key(for: name.utf8.span)
                guard let entry = LoopRedis.of(loop).executor.keyspace.copy(of: key.span, isCounted: false) else {
                    continue
                }
                var bytes: [UInt8] = []
                entry.value.withBytes { bytes = [UInt8](span: $0) }
                if case .tree(let elements) = entry.value { bytes = elements.flat }
                found[name] = Held(kind: entry.kind, deadlines: entry.deadlines, bytes: bytes)
            }
            return found
        }
    }

    @Test(.optimisedOnly, arguments: UInt64(1)...6)
    func anEndedScriptLeavesEveryKeyAsItWas(seed: UInt64) throws {
        var dice = Dice(random: SeededRandom(seed: seed), prefix: "undo\(seed)")
        let database = DatabaseID.caches[Int(seed)]
        let names = Self.kinds.flatMap { kind in Self.sizes.map { dice.key(kind, $0) } }
        defer { _ = run("redis.call('DEL', '\(names.joined(separator: "', '"))')", in: database) }
        for kind in Self.kinds {
            for size in Self.sizes {
                let count = kind == .document ? min(size, 400) : size
                let fill = (0..<count).map { dice.call(Self.commands[kind]![0], kind, size, member: $0) }
                try #require(run(fill.joined(), in: database) == nil)
            }
            let lengths = held(names, in: database).values.filter { $0.kind == kind }.map(\.bytes.count)
            try #require(lengths.contains { $0 < 1 << 10 } && lengths.contains { $0 > 2 << 10 }, "\(kind)")
        }

        var changes = 0
        for round in 0..<150 {
            let before = held(names, in: database)
            let script = dice.script()
            // Lua cannot have this much memory, which ends the script.
            let ending = "local s = string.rep('x', 2^24) return s .. s .. s .. s .. s"
            #expect(run(script + ending, in: database) == .scriptTooLarge)
            let after = held(names, in: database)
            try #require(names.filter { before[$0] != after[$0] } == [], "seed \(seed), round \(round):\n\(script)")

            guard round.isMultiple(of: 5) else { continue }
            try #require(run(script, in: database) == nil)
            if held(names, in: database) != before { changes += 1 }
        }
        #expect(changes > 15, "the scripts change something unless they are ended")
    }
}
