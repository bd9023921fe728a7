import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Settings

/// A parameter of CONFIG GET and CONFIG SET, under the name that Redis has for it.
///
/// The parameters that clients and tools ask for report this node's real values. One that is settable in Redis but
/// fixed here accepts its current value, so that scripts which enforce a setting keep working.
struct ConfigParameter: Sendable {
    typealias Change = @Sendable (NodeContext) -> Void

    /// How CONFIG SET treats the parameter.
    enum Setting: Sendable {
        /// Redis cannot change it either.
        case immutable
        /// Accepts only its current value.
        case fixed
        case integer(@Sendable (NodeContext) -> ClosedRange<Int64>, @Sendable (NodeContext, Int64) -> Void)
        case memory(@Sendable (NodeContext) -> ClosedRange<Int64>, @Sendable (NodeContext, Int64) -> Void)
        /// Like `memory`, but 0 (no limit in Redis) restores the budget that the node started with.
        case budget(@Sendable (NodeContext) -> ClosedRange<Int64>)
        case word([String], @Sendable (NodeContext, String) -> Void)
        case clients
        /// It is set for the whole cluster, which takes time: see `ConfigCommands.set`.
        case keyEvents
    }

    let name: String
    private let nodeValue: @Sendable (NodeContext) -> String
    let setting: Setting

    /// No name is longer.
    static let nameMax = 64

    init(_ name: String, _ setting: Setting, _ value: @escaping @Sendable (NodeContext) -> String) {
        self.name = name
        self.setting = setting
        nodeValue = value
    }

    func value(_ node: NodeContext, in database: DatabaseID) -> String {
        durableValue(node, in: database) ?? nodeValue(node)
    }

    /// The value that a durable database has whatever the cache's settings are. It agrees with INFO.
    private func durableValue(_ node: NodeContext, in database: DatabaseID) -> String? {
        guard database.isDurable else { return nil }
        let isOnDisk = node.settings.dataDir != nil
        return switch name {
        case "maxmemory-policy": Eviction.refuse.redisName
        case "appendonly" where isOnDisk: "yes"
        case "appendfsync" where isOnDisk: "always"
        default: nil
        }
    }

    static func named(_ name: String) -> ConfigParameter? {
        let name = name.lowercased()
        return all.first { $0.name == name }
    }

    static let all: [ConfigParameter] = settable + scriptTime + fixed + defaults

    /// Two names for one limit.
    private static let scriptTime = ["lua-time-limit", "busy-reply-threshold"].map { name in
        ConfigParameter(
            name, .integer({ _ in 0...Int64.max }, { $0.redis.scripts.milliseconds = $1 }),
            { "\($0.redis.scripts.milliseconds)" })
    }

    private static let settable: [ConfigParameter] = [
        ConfigParameter(
            "maxmemory",
            .budget { Int64(NodeSettings.memoryMin)...Int64($0.cache.memoryMax) },
            { "\($0.cache.account.budget)" }),
        ConfigParameter(KeyEventSwitch.parameter, .keyEvents, { $0.redis.keyEvents.types.text }),
        ConfigParameter("maxclients", .clients, { "\($0.live.clientsMax)" }),
        ConfigParameter(
            "maxmemory-policy",
            .word(
                Eviction.allCases.map(\.redisName) + otherPolicies,
                { node, name in node.adopt(Eviction.allCases.first { $0.redisName == name } ?? .evict) }
            ), { $0.live.eviction.redisName }),
        ConfigParameter(
            "proto-max-bulk-len",
            .memory({ bulkMin...Int64($0.settings.valueMaxLimit) }, { $0.cache.account.valueMax = Int($1) }),
            { "\($0.cache.account.valueMax)" }),
        ConfigParameter(
            "slowlog-log-slower-than", .integer({ _ in -1...Int64.max }, { $0.live.slowLogMicroseconds = $1 }),
            { "\($0.live.slowLogMicroseconds)" }),
        ConfigParameter(
            "slowlog-max-len",
            .integer({ _ in 0...Int64(LiveSettings.slowLogLengthCeiling) }, { $0.live.slowLogLength = Int($1) }),
            { "\($0.live.slowLogLength)" }),
        ConfigParameter(
            "latency-monitor-threshold", .integer({ _ in 0...Int64.max }, { $0.live.latencyMilliseconds = $1 }),
            { "\($0.live.latencyMilliseconds)" }),
        ConfigParameter(
            "timeout", .integer({ _ in 0...Int64(Int32.max) }, { $0.live.silenceMax = .seconds(UInt64($1)) }),
            { "\($0.live.silenceMax.wholeSeconds)" }),
    ]

    /// These mean `Eviction.evict`. `volatile-…` is refused: it makes room for new entries but never evicts one without
    /// an expiry, and neither of our policies promises both.
    private static let otherPolicies = ["allkeys-lru", "allkeys-lfu", "allkeys-random"]

    /// The same minimum as in Redis.
    private static let bulkMin = Int64(1 << 20)

    private static let fixed: [ConfigParameter] = [
        ConfigParameter("appendonly", .fixed, { _ in "no" }),
        ConfigParameter("bind", .fixed, { String($0.respAddress.prefix { $0 != ":" }) }),
        ConfigParameter(
            "client-output-buffer-limit", .fixed, { "normal 0 0 0 slave 0 0 0 pubsub \($0.live.outputMax) 0 0" }),
        ConfigParameter("client-query-buffer-limit", .fixed, { _ in "\(RESPLimits().commandBytesMax)" }),
        ConfigParameter("cluster-enabled", .immutable, { _ in "no" }),
        ConfigParameter("databases", .immutable, { _ in "\(DatabaseNumber.count)" }),
        ConfigParameter("io-threads", .immutable, { "\($0.settings.loops)" }),
        ConfigParameter("port", .fixed, { String($0.respAddress.split(separator: ":").last ?? "") }),
        ConfigParameter("save", .fixed, { _ in "" }),
        ConfigParameter("tcp-keepalive", .fixed, { _ in "\(RESPLoopServer.keepAliveSeconds)" }),
    ]
}

extension ConfigParameter {
    /// Returns the change that sets the parameter to this value, or nil if none is needed.
    func parseChange(_ node: NodeContext, _ text: String, in database: DatabaseID) throws(CommandError) -> Change? {
        // A queue library that asks for `noeviction` must not stop the cache from evicting.
        guard text.lowercased() != durableValue(node, in: database) else { return nil }
        switch setting {
        case .immutable:
            throw makeError("can't set immutable config")
        case .fixed:
            guard text == value(node, in: database) else { throw makeError("can't set immutable config") }
            return nil
        case .integer(let range, let set):
            guard let number = DecimalText.parse(text.utf8.span) else {
                throw makeError("argument couldn't be parsed into an integer")
            }
            try check(number, range(node))
            return { set($0, number) }
        case .memory(let range, let set):
            guard let bytes = Self.memory(text) else { throw makeError("argument must be a memory value") }
            try check(bytes, range(node))
            return { set($0, bytes) }
        case .budget(let range):
            guard let bytes = Self.memory(text) else { throw makeError("argument must be a memory value") }
            guard bytes > 0 else { return { $0.cache.account.budget = $0.settings.memory } }
            try check(bytes, range(node))
            return { $0.cache.account.budget = Int(bytes) }
        case .word(let words, let set):
            guard words.contains(text) else {
                throw makeError("argument must be one of the following: \(words.joined(separator: ", "))")
            }
            return { set($0, text) }
        case .keyEvents:
            guard KeyEventTypes(text) != nil else {
                throw makeError("Invalid event class character. Use '\(KeyEventTypes.alphabet)'.")
            }
            return nil
        case .clients:
            guard let number = DecimalText.parse(text.utf8.span) else {
                throw makeError("argument couldn't be parsed into an integer")
            }
            try check(number, 1...Int64(UInt32.max))
            let max = node.descriptors.connections
            guard number <= max else {
                let reason = "The operating system is not able to handle the specified number of clients"
                throw makeError("\(reason), try with \(max)")
            }
            return { $0.live.clientsMax = Int(number) }
        }
    }

    private func check(_ number: Int64, _ range: ClosedRange<Int64>) throws(CommandError) {
        guard range.contains(number) else {
            throw makeError("argument must be between \(range.lowerBound) and \(range.upperBound) inclusive")
        }
    }

    func makeError(_ reason: String) -> CommandError {
        CommandError("ERR CONFIG SET failed (possibly related to argument '\(name)') - \(reason)")
    }

    /// Bytes as Redis writes them: `100`, `64mb` (1024²), `1m` (1000²).
    private static func memory(_ text: String) -> Int64? {
        let digits = text.prefix { ("0"..."9").contains($0) }
        guard let number = Int64(digits) else { return nil }
        let factor: Int64
        switch text.dropFirst(digits.count).lowercased() {
        case "", "b": factor = 1
        case "k": factor = 1_000
        case "kb": factor = 1 << 10
        case "m": factor = 1_000_000
        case "mb": factor = 1 << 20
        case "g": factor = 1_000_000_000
        case "gb": factor = 1 << 30
        default: return nil
        }
        let (bytes, overflow) = number.multipliedReportingOverflow(by: factor)
        return overflow ? nil : bytes
    }
}

extension Eviction {
    /// The value of `maxmemory-policy`. The other Redis names would suggest algorithms that Tribe does not use.
    var redisName: String {
        switch self {
        case .evict: "allkeys-s3fifo"
        case .refuse: "noeviction"
        }
    }
}
