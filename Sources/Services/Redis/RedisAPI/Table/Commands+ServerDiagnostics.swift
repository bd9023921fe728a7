import Host
import Reactor
import RedisCommands
import Settings
import Web

extension CommandTable {
    static let diagnosticCommands: [Command] = [
        Command(
            "info", arity: -1, [.loading, .stale, .dangerous], roles: .read, .server, since: "1.0.0",
            "Reports the node's state and statistics.", .steps(ServerCommands.information)),
        Command(
            "time", arity: 1, [.loading, .stale, .fast], inScripts: .run, roles: .authenticated, .server,
            since: "2.6.0",
            "The node's time: seconds since 1970 and microseconds.", .local(ServerCommands.time)),
        Command(
            "debug", arity: -2, [.admin, .noScript, .loading, .stale, .devOnly], .server, since: "1.0.0",
            complexity: "Depends on subcommand.", "For testing clients; `tribe dev` only.", .node(DebugCommands.run)),
        Command(
            "latency", arity: -2, [], roles: .authenticated, .server, since: "2.8.13",
            complexity: "Depends on subcommand.",
            "Inspects event loop stalls.", subcommands: latencySubcommands, .container),
        Command(
            "slowlog", arity: -2, [], roles: .authenticated, .server, since: "2.2.12",
            complexity: "Depends on subcommand.",
            "Inspects slow commands.", subcommands: slowLogSubcommands, .container),
    ]

    private static let administrative: CommandFlags = [.admin, .noScript, .loading, .stale]

    private static let latencySubcommands: [Command] = [
        Command(
            "latency|latest", arity: 2, administrative, .server, since: "2.8.13",
            "The last and the worst stall.", .steps(LatencyCommands.latest)),
        Command(
            "latency|history", arity: 3, usage: "<event>", administrative, .server, since: "2.8.13",
            "Lists recent stalls.", .steps(LatencyCommands.history)),
        Command(
            "latency|reset", arity: -2, usage: "[<event> ...]", administrative, .server, since: "2.8.13",
            "Forgets stalls.", .steps(LatencyCommands.reset)),
        Command(
            "latency|help", arity: 2, [.loading, .stale], roles: .authenticated, .server, since: "2.8.13",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]

    private static let slowLogSubcommands: [Command] = [
        Command(
            "slowlog|get", arity: -2, usage: "[<count>]", [.admin, .loading, .stale], reach: .everything, .server,
            since: "2.2.12",
            complexity: "O(N), N entries", "Lists recent slow commands.", .steps(SlowLogCommands.get)),
        Command(
            "slowlog|len", arity: 2, [.admin, .loading, .stale], .server, since: "2.2.12",
            "Counts the slow log's entries.", .steps(SlowLogCommands.length)),
        Command(
            "slowlog|reset", arity: 2, [.admin, .loading, .stale], .server, since: "2.2.12",
            complexity: "O(N), N entries", "Empties the slow log.", .steps(SlowLogCommands.reset)),
        Command(
            "slowlog|help", arity: 2, [.loading, .stale], roles: .authenticated, .server, since: "6.2.0",
            "Lists the subcommands.", .local(CommandHelp.handler)),
    ]
}

extension ServerCommands {
    /// Returns the seconds since 1970, and the microseconds within the current second.
    static let time: LocalHandler = { _, _ in
        let now = WallClock.microseconds
        return .array([.text("\(now / 1_000_000)"), .text("\(now % 1_000_000)")])
    }
}

// MARK: - Slow log

enum SlowLogCommands {
    private static let countDefault: Int64 = 10

    /// `SLOWLOG GET [count]`: returns the newest entries first. A count of -1 returns all.
    static let get: StepsHandler = { context, list in
        guard list.count <= 3 else { throw CommandError.wrongWords(list.arguments, of: "SLOWLOG") }
        let error = CommandError("ERR count should be greater than or equal to -1")
        let count = list.count == 3 ? try list.arguments.integer(2, error) : countDefault
        guard count >= -1 else { throw error }
        return .array(await gather(context.node).prefix(count < 0 ? .max : Int(clamping: count)).map(\.reply))
    }

    static let length: StepsHandler = { context, _ in .integer(await gather(context.node).count) }

    /// Returns up to `slowlog-max-len` entries from all loops, newest first.
    static func gather(_ node: NodeContext) async -> [SlowLogEntry] {
        // Avoids `Array(entries)`: without entries it writes to the shared empty array, which ThreadSanitizer reports
        // as a data race.
        let found = await node.loopSet.gather { LoopRedis.of($0).executor.slowLog.entries.map(\.self) }
        return Array(found.joined().sorted { $0.id > $1.id }.prefix(node.live.slowLogLength))
    }

    static let reset: StepsHandler = { context, _ in
        _ = await context.node.loopSet.gather { LoopRedis.of($0).executor.slowLog.reset() }
        return .ok
    }
}

// MARK: - Latency

/// Stalls of the loops: the one event that is watched.
enum LatencyCommands {
    private struct Reading: Sendable {
        let samples: [LatencyLog.Sample]
        let worst: UInt64
    }

    private static func gather(_ context: CommandContext) async -> Reading {
        let readings = await context.node.loopSet.gather { loop in
            let log = LoopRedis.of(loop).executor.latencyLog
            return Reading(samples: log.samples.map(\.self), worst: log.worst)
        }
        return Reading(samples: LatencyLog.merged(readings.map(\.samples)), worst: readings.map(\.worst).max() ?? 0)
    }

    static let latest: StepsHandler = { context, _ in
        let reading = await gather(context)
        guard let latest = reading.samples.last else { return .array([]) }
        let numbers = [latest.time, latest.milliseconds, reading.worst].map { Reply.integer(Int64(clamping: $0)) }
        return .array([.array([.text(LatencyLog.event)] + numbers)])
    }

    static let history: StepsHandler = { context, list in
        guard list.arguments.text(2) == LatencyLog.event else { return .array([]) }
        return .array(
            await gather(context).samples.map {
                .array([.integer(Int64(clamping: $0.time)), .integer(Int64(clamping: $0.milliseconds))])
            })
    }

    /// `LATENCY RESET [event …]`: returns the number of events that had samples.
    static let reset: StepsHandler = { context, list in
        let names = (2..<list.count).map { list.arguments.text($0) }
        guard names.isEmpty || names.contains(LatencyLog.event) else { return .integer(0) }
        let had = await context.node.loopSet.gather { loop in
            let log = LoopRedis.of(loop).executor.latencyLog
            defer { log.reset() }
            return !log.samples.isEmpty
        }
        return .flag(had.contains(true))
    }
}

// MARK: - Debugging

/// `DEBUG`, which only `tribe dev` has.
enum DebugCommands {
    /// The longest sleep in seconds, and the maximum number of sleeping clients per loop.
    static let sleepMax = 600.0
    static let sleepersMax = 1_000

    static let run: NodeHandler = { context, list, completion in
        let arguments = list.arguments
        guard context.node.settings.isDevelopment else { return completion(.error(.unknown(arguments))) }
        if arguments.count == 2, arguments.has("help", at: 1) {
            completion(.array(help.map { .status($0) }))
        } else if arguments.count == 3, arguments.has("sleep", at: 1) {
            // An invalid number counts as zero, as in Redis.
            let seconds = Double(arguments.text(2)) ?? 0
            LoopRedis.of(context.loop).resp.sleep(min(max(seconds.isNaN ? 0 : seconds, 0), sleepMax), completion)
        } else {
            completion(.error(.wrongWords(arguments, of: "DEBUG")))
        }
    }

    private static let help: [StaticString] = [
        "DEBUG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "HELP",
        "    Lists the subcommands.",
        "SLEEP <seconds>",
        "    Replies after that many seconds (decimals allowed) without blocking other clients.",
    ]
}
