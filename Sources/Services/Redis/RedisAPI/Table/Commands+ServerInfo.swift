import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands

enum ServerCommands {
    /// `INFO [section …]`.
    static let information: StepsHandler = { context, list in
        let sections = InfoSection.chosen((1..<list.count).map { list.arguments.text($0).lowercased() })
        let readings = await context.node.loopSet.gather { ServerReading(of: $0) }
        let hasPeers = LoopParts.of(context.loop).cluster.view.snapshot.members.count > 1
        let isOneServer = context.client?.wantsOneServer == true
        let page = InfoPage(
            node: context.node, readings: readings, database: context.database, isCluster: hasPeers && !isOneServer)
        return .verbatim(page.text(of: sections))
    }
}

/// The sections of INFO, in output order.
enum InfoSection: String, CaseIterable {
    case server, clients, memory, persistence, stats, replication, cpu, modules, commandstats, errorstats, cluster
    case keyspace

    var title: String {
        switch self {
        case .cpu: "CPU"
        default: rawValue.prefix(1).uppercased() + rawValue.dropFirst()
        }
    }

    /// Shown only if it is asked for.
    private var isOnDemand: Bool { self == .commandstats }

    /// Unknown names are ignored, as in Redis.
    static func chosen(_ names: [String]) -> [InfoSection] {
        let names = names.isEmpty ? ["default"] : names
        return allCases.filter { section in
            names.contains { name in
                switch name {
                case "all", "everything": true
                case "default": !section.isOnDemand
                default: name == section.rawValue
                }
            }
        }
    }
}

/// One loop's figures for INFO, read on that loop.
struct ServerReading: Sendable {
    let clients: Int
    let waiting: Int
    let pubsub: PubSubStatistics
    let commands: CommandCounts
    let commandsPerSecond: UInt64
    let totals: ServerTotals
    let usedPeak: Int
    let cache: CacheStatistics
    /// By database number.
    let databases: [DatabaseStatistics]

    init(of loop: EventLoop) {
        let parts = LoopRedis.of(loop)
        let resp = parts.resp
        clients = resp.clients.count
        waiting = resp.sleeperCount + resp.held.count + resp.clients.values.count(where: \.isBlocked)
        pubsub = parts.pubsub.statistics
        commands = resp.counts.since(resp.baseCounts)
        commandsPerSecond = resp.rate.perSecond
        totals = resp.totals.since(resp.base)
        usedPeak = resp.usedPeak
        let shard = parts.executor.shard
        cache = shard.assumeIsolated { $0.statistics }
        databases = DatabaseNumber.all.map(\.database).map { database in
            shard.assumeIsolated { $0.statistics(of: database) }
        }
    }
}
