import Cluster
import Reactor
import RedisCommands
import Testing

@testable import RedisAPI

struct TransactionPlanTests {
    private static let durable = PartitionID(rawValue: UInt16(PartitionID.durable.lowerBound))

    /// The partition of a key is its first byte, and keys that begin with 8 are durable.
    private func plan(
        _ lines: [String], watching: [String] = [], isSingleNode: Bool = false
    ) throws(CommandError) -> TransactionPlan {
        let commands = lines.map { line in
            let list = ArgumentList(line.split(separator: " ").map { Array($0.utf8) })
            return QueuedCommand(command: CommandTable.shared.command(named: list.arguments[0])!, list: list)
        }
        let watched = watching.map { WatchedKey(Array($0.utf8), stamp: nil) }
        return try TransactionPlan(commands, watched, isSingleNode: isSingleNode) {
            $0[0] == UInt8(ascii: "8") ? Self.durable : PartitionID(rawValue: UInt16($0[0]))
        }
    }

    @Test(arguments: [
        (["get a", "hgetall b", "dbsize", "ping"], true), (["set a 1 PX 5", "mset b 1", "del c", "expire b 5"], true),
        (["set a 1 NX", "set b 1"], false), (["set a 1 NX GET", "set b 1"], false), (["get a", "del b"], false),
        (["incr a", "expire b 5"], false),
    ])
    func onlyBulkReadsAndWritesOfACacheMayRunInParts(lines: [String], mayRunInParts: Bool) {
        func commands(in database: DatabaseID) -> [QueuedCommand] {
            lines.map { line in
                let list = ArgumentList(line.split(separator: " ").map { Array($0.utf8) })
                let command = CommandTable.shared.command(named: list.arguments[0])!
                return QueuedCommand(command: command, list: list, database: database)
            }
        }
        #expect(commands(in: DatabaseID.allVolatile[1]).mayRunInParts == mayRunInParts)
        #expect(commands(in: .durableZero).mayRunInParts)
        #expect(
            (commands(in: .durableZero) + commands(in: DatabaseID.allVolatile[8].durable)).mayRunInParts
                == mayRunInParts)
    }

    private func partitions(_ plan: TransactionPlan) -> [String] {
        plan.rounds.map { round in
            guard case .parts(let parts) = round else { return "*" }
            return String(decoding: plan.parts[parts].map { UInt8($0.partition.rawValue) }, as: UTF8.self)
        }
    }

    @Test func partitionsTakeTheirTurnInTheOrderOfTheirFirstCommands() throws {
        #expect(partitions(try plan(["set b 1", "del a", "incr b2", "ping", "del c"])) == ["b", "ac"])
        #expect(partitions(try plan(["set a 1", "expire a 9", "set b 1", "expire b 9", "del lock"])) == ["ab", "l"])
        #expect(partitions(try plan(["mset a 1 b 2", "get c", "mget c d a"])) == ["ab", "c", "d"])
        #expect(partitions(try plan(["set a 1", "flushall", "set a 2", "set b 1"])) == ["a", "*", "ab"])
        #expect(partitions(try plan(["ping"])) == [])
    }

    @Test func commandsOfOnePartitionKeepTheirOrder() throws {
        let plan = try plan(["set a1 1", "mset b 1 a2 2", "get a1"])
        let places = plan.parts.map { $0.places.map { "\($0.command)\($0.share.map { ".\($0)" } ?? "")" } }
        #expect(places == [["0", "1.1", "2"], ["1.0"]])
    }

    @Test(arguments: ["sort_ro b by w*", "eval return 0"])
    func aSingleNodeJoinsTheCachesPartitionsIfACommandMayReachAnyKey(_ line: String) throws {
        let lines = ["set a 1", "set 8 1", "rename b c", line]
        let plan = try plan(lines, isSingleNode: true)
        #expect(plan.parts.map(\.partition) == [TransactionPlan.wholeCache, Self.durable, TransactionPlan.wholeCache])
        #expect(plan.parts.map { $0.places.map(\.command) } == [[0], [1], [2, 3]])
        #expect(throws: CommandError.crossSlot) { _ = try self.plan(lines) }
        #expect(try self.plan(["set 8 1", "set a 1", "del b"], isSingleNode: true).parts.count == 3)
    }

    @Test func partsOfTheWholeCacheNeverShareARound() throws {
        let plan = try plan(["set a 1", "set 8 1", "set a 2", "eval return 0"], isSingleNode: true)
        #expect(plan.rounds == [.parts(0..<1), .parts(1..<2), .parts(2..<3)])
    }

    @Test func atomicWorkAcrossPartitionsIsRefused() throws {
        #expect(throws: CommandError.crossSlot) { _ = try plan(["rename a b"]) }
        #expect(throws: CommandError.watchedApart) { _ = try plan(["set b 1"], watching: ["a"]) }
        #expect(throws: CommandError.watchedApart) { _ = try plan(["set a 1"], watching: ["a", "b"]) }
        #expect(throws: CommandError.watchedWithAllKeys) { _ = try plan(["dbsize"], watching: ["a"]) }
        #expect(partitions(try plan(["set a 1", "del a2"], watching: ["a"])) == ["a"])
        #expect(partitions(try plan([], watching: ["a"])) == ["a"])
    }
}
