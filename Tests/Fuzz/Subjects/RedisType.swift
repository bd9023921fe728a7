import CacheEngine
import Reactor

@testable import RedisCommands

/// A type of Redis, and commands that between them read and change every part of a value under the key `k`.
struct RedisType {
    struct Command {
        private let words: ArgumentList
        private let handler: KeyedHandler

        init(_ line: String, _ handler: @escaping KeyedHandler) {
            words = ArgumentList(line.split(separator: " ").map { Array($0.utf8) })
            self.handler = handler
        }

        /// False if it answers with an error.
        func run(on keys: any Keyspace) -> Bool { (try? handler(keys, words.arguments)) != nil }
    }

    let kind: ValueKind
    /// The first so many commands build a value. The very first succeeds on any sound one.
    let buildingCount: Int
    let commands: [Command]

    static var all: [RedisType] { [list, hash, set, sortedSet, stream, hyperLogLog] }

    private init(_ kind: ValueKind, building: [Command], others: [Command]) {
        (self.kind, buildingCount, commands) = (kind, building.count, building + others)
    }

    private static var list: RedisType {
        RedisType(
            .list, building: [Command("rpush k a b a", ListCommands.push(atEnd: true))],
            others: [
                Command("lpop k 2", ListCommands.pop(fromEnd: false)), Command("lrange k 0 -1", ListCommands.range),
                Command("lrem k -2 a", ListCommands.remove), Command("linsert k after a c", ListCommands.insert),
            ])
    }

    private static var hash: RedisType {
        RedisType(
            .hash,
            building: [
                Command("hset k a 1 b 2.5", HashCommands.set),
                Command("hexpire k 9 fields 1 a", FieldExpiryCommands.expire(.seconds, isRelative: true, name: "")),
                Command("hsetex k px 5 fields 1 b 3", FieldExpiryCommands.setAndExpire),
            ],
            others: [
                Command("hdel k a b", HashCommands.remove), Command("hincrby k a 5", HashCommands.incrementBy),
                Command("hincrbyfloat k b 0.5", HashCommands.incrementByFloat),
                Command("hgetall k", HashCommands.all(fields: true, values: true)),
                Command("hrandfield k -2 withvalues", HashCommands.random),
                Command("hscan k 0 count 2", HashCommands.scan),
                Command("httl k fields 2 a b", FieldExpiryCommands.time(.seconds, isRelative: true)),
                Command("hpersist k fields 2 a b", FieldExpiryCommands.persist),
                Command("hgetex k pxat 1 fields 2 a b", FieldExpiryCommands.getAndExpire),
                Command("hrandfield k", HashCommands.random), Command("hash-sweep k", FieldExpiryCommands.sweep),
            ])
    }

    private static var set: RedisType {
        RedisType(
            .set, building: [Command("sadd k 1 -300 70000", SetCommands.add), Command("sadd k a", SetCommands.add)],
            others: [
                Command("srem k 1 a", SetCommands.remove), Command("smembers k", SetCommands.all),
                Command("spop k 2", SetCommands.pop), Command("spop k", SetCommands.pop),
                Command("smove k out 1", SetCommands.move), Command("sscan k 0 count 2", SetCommands.scan),
                Command("sunionstore out k out", SetCommands.store(.union)),
                Command("sinter k k", SetCommands.combine(.intersection)),
                Command("sdiff k out", SetCommands.combine(.difference)),
                Command("zunionstore out 1 k", SortedSetCommands.store(.union)),
            ])
    }

    private static var sortedSet: RedisType {
        RedisType(
            .sortedSet, building: [Command("zadd k 1 a 2 b -inf c", SortedSetCommands.add(increments: false))],
            others: [
                Command("zincrby k 5 a", SortedSetCommands.add(increments: true)),
                Command("zrem k a c", SortedSetCommands.remove),
                Command("zrank k a", SortedSetCommands.rank(reversed: true)),
                Command("zrange k 0 -1 withscores", SortedSetCommands.range()),
                Command("zrange k 5 (0 byscore rev limit 1 2", SortedSetCommands.range()),
                Command("zrangestore out k [a (c bylex", SortedSetCommands.storeRange),
                Command("zremrangebyscore k 0 1", SortedSetCommands.removeRange(by: .score)),
                Command("zremrangebylex k (a +", SortedSetCommands.removeRange(by: .name)),
                Command("zpopmax k 2", SortedSetCommands.pop(highest: true)),
                Command("zrandmember k -2 withscores", SortedSetCommands.random),
                Command("zscan k 0 count 2", SortedSetCommands.scan),
                Command("zinterstore out 2 k k weights 2 0", SortedSetCommands.store(.intersection)),
                Command("zdiff 2 k out", SortedSetCommands.combine(.difference)),
                Command("geohash k a b", GeoCommands.hashes), Command("geodist k a b", GeoCommands.distance),
                Command("geosearch k frommember a byradius 9 km", GeoCommands.search(.search, mayStore: false)),
            ])
    }

    private static var stream: RedisType {
        RedisType(
            .stream,
            building: [
                Command("xadd k * f v", StreamCommands.add),
                Command("xgroup create k g 0", StreamGroupCommands.create),
                Command("xreadgroup group g c streams k >", StreamCommands.readAsGroup),
            ],
            others: [
                Command("xadd k maxlen 1 1000-* f v", StreamCommands.add),
                Command("xrevrange k + -", StreamCommands.range(reversed: true)),
                Command("xread streams k 0", StreamCommands.read), Command("xdel k 1000-0", StreamCommands.delete),
                Command("xtrim k minid 1001", StreamCommands.trim), Command("xsetid k 2000", StreamCommands.setID),
                Command("xreadgroup group g c streams k 0", StreamCommands.readAsGroup),
                Command("xack k g 1000-0", StreamGroupCommands.acknowledge),
                Command("xpending k g", StreamGroupCommands.pending),
                Command("xpending k g - + 9 c", StreamGroupCommands.pending),
                Command("xclaim k g d 0 1000-0 force", StreamGroupCommands.claim),
                Command("xautoclaim k g d 0 0 count 2", StreamGroupCommands.autoClaim),
                Command("xgroup setid k g $", StreamGroupCommands.setID),
                Command("xgroup delconsumer k g c", StreamGroupCommands.deleteConsumer),
                Command("xgroup destroy k g", StreamGroupCommands.destroy),
                Command("xinfo stream k", StreamInfoCommands.stream),
                Command("xinfo stream k full", StreamInfoCommands.stream),
                Command("xinfo groups k", StreamInfoCommands.groups),
                Command("xinfo consumers k g", StreamInfoCommands.consumers),
            ])
    }

    private static var hyperLogLog: RedisType {
        RedisType(
            .bytes, building: [Command("pfadd k a b c", HyperLogLogCommands.add)],
            others: [
                Command("pfcount k out", HyperLogLogCommands.count),
                Command("pfmerge out k", HyperLogLogCommands.merge),
            ])
    }
}
