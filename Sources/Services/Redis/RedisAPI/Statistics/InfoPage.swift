import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Settings

/// The text of INFO, with Redis' field names. Fields that do not apply to Tribe are omitted unless clients need them.
struct InfoPage {
    let node: NodeContext
    let readings: [ServerReading]
    /// The client's selected database.
    let database: DatabaseID
    let isCluster: Bool

    /// Read once, as in Redis, because it takes several files of the control groups.
    private static let systemMemory = HostProcess.memoryLimit
    private static let bytesUsual = 4 << 10

    func text(of sections: [InfoSection]) -> String {
        var text: [UInt8] = []
        text.reserveCapacity(Self.bytesUsual)
        for section in sections {
            text += "\(text.isEmpty ? "" : "\r\n")# \(section.title)\r\n".utf8
            for (name, value) in lines(of: section) {
                text.append(span: name.utf8.span)
                text.append(UInt8(ascii: ":"))
                text.append(span: value.utf8.span)
                text.append(UInt8(ascii: "\r"))
                text.append(UInt8(ascii: "\n"))
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    typealias Line = (String, String)

    private func lines(of section: InfoSection) -> [Line] {
        switch section {
        case .server: server
        case .clients: clients
        case .memory: memory
        case .persistence: persistence
        case .stats: stats
        case .replication: replication
        case .cpu: processor
        case .modules: [("module", JSONModule.infoLine)]
        case .commandstats: commands
        case .errorstats: errors
        case .cluster: [("cluster_enabled", isCluster ? "1" : "0")]
        case .keyspace: keyspace
        }
    }

    func sum<Number: Numeric>(_ value: (ServerReading) -> Number) -> Number {
        readings.reduce(0) { $0 + value($1) }
    }

    private var counts: CommandCounts {
        var counts = readings[0].commands
        for reading in readings.dropFirst() { counts.add(reading.commands) }
        return counts
    }
}

// MARK: - The node

extension InfoPage {
    private var server: [Line] {
        let uptime = node.uptimeSeconds
        return [
            ("redis_version", TribeVersion.redis), ("redis_git_sha1", "00000000"), ("redis_git_dirty", "0"),
            ("redis_mode", "standalone"), ("os", HostProcess.systemName), ("arch_bits", "\(Int.bitWidth)"),
            ("multiplexing_api", "epoll"), ("process_id", "\(HostProcess.identifier)"), ("run_id", runID),
            ("tcp_port", String(node.respAddress.split(separator: ":").last ?? "")),
            ("server_time_usec", "\(WallClock.microseconds)"), ("uptime_in_seconds", "\(uptime)"),
            ("uptime_in_days", "\(uptime / 86_400)"), ("hz", "10"), ("configured_hz", "10"), ("config_file", ""),
            ("io_threads_active", node.settings.loops > 1 ? "1" : "0"), ("tribe_version", TribeVersion.text),
            ("tribe_loops", "\(node.settings.loops)"), ("tribe_node", node.identity.id),
            ("tribe_http", node.httpAddress),
        ]
    }

    /// The node's UID, padded with zeros to Redis' 40 hexadecimal digits.
    private var runID: String {
        let digits = node.identity.uid.text.utf8.filter { $0 != UInt8(ascii: "-") }.prefix(40)
        return String(decoding: digits, as: UTF8.self) + String(repeating: "0", count: 40 - digits.count)
    }

    private var clients: [Line] {
        [
            ("connected_clients", "\(sum { $0.clients })"), ("cluster_connections", "0"),
            ("maxclients", "\(node.live.clientsMax)"), ("blocked_clients", "\(sum { $0.waiting })"),
            ("tracking_clients", "0"), ("clients_in_timeout_table", "0"),
        ]
    }

    private var memory: [Line] {
        let account = node.cache.account
        let used = account.used
        let resident = HostProcess.residentBytes
        let peak = max(used, readings.map(\.usedPeak).max() ?? 0)
        let dataset = sum { $0.cache.use.pages + $0.cache.use.blobs + $0.cache.use.trees }
        let startup = sum { $0.cache.use.fixed }
        return [
            ("used_memory", "\(used)"), ("used_memory_human", NumberText.bytes(used)),
            ("used_memory_rss", "\(resident)"), ("used_memory_rss_human", NumberText.bytes(resident)),
            ("used_memory_peak", "\(peak)"), ("used_memory_peak_human", NumberText.bytes(peak)),
            ("used_memory_peak_perc", NumberText.fixed(Double(used) / Double(max(peak, 1)) * 100, 2) + "%"),
            ("used_memory_overhead", "\(max(used - dataset, 0))"), ("used_memory_startup", "\(startup)"),
            ("used_memory_dataset", "\(dataset)"),
            ("used_memory_dataset_perc", NumberText.fixed(Double(dataset) / Double(max(used, 1)) * 100, 2) + "%"),
            ("total_system_memory", "\(Self.systemMemory)"),
            ("total_system_memory_human", NumberText.bytes(Self.systemMemory)),
            ("maxmemory", "\(account.budget)"), ("maxmemory_human", NumberText.bytes(account.budget)),
            ("maxmemory_policy", (database.hasOnePartition ? .refuse : node.live.eviction).redisName),
            ("mem_fragmentation_ratio", NumberText.fixed(Double(resident) / Double(max(used, 1)), 2)),
            ("mem_fragmentation_bytes", "\(resident - used)"), ("mem_allocator", "tribe"),
            ("active_defrag_running", "0"), ("lazyfree_pending_objects", "0"),
        ]
    }

    /// A node saves only as it stops. Changes are not counted, so a non-empty cache reports one change.
    private var persistence: [Line] {
        [
            ("loading", CacheService.of(node).durableReports[database].isReplaying ? "1" : "0"),
            ("async_loading", "0"),
            ("rdb_changes_since_last_save", readings.contains { $0.cache.entries > 0 } ? "1" : "0"),
            ("rdb_bgsave_in_progress", "0"), ("rdb_last_save_time", "0"), ("rdb_last_bgsave_status", "ok"),
            ("rdb_last_bgsave_time_sec", "-1"),
            ("rdb_current_bgsave_time_sec", "-1"),
            ("aof_enabled", database.isDurable && node.settings.dataDir != nil ? "1" : "0"),
            ("aof_rewrite_in_progress", "0"), ("aof_rewrite_scheduled", "0"), ("aof_last_rewrite_time_sec", "-1"),
            ("aof_current_rewrite_time_sec", "-1"), ("aof_last_bgrewrite_status", "ok"),
            ("aof_last_write_status", "ok"),
        ]
    }

    private var replication: [Line] {
        [
            ("role", "master"), ("connected_slaves", "0"), ("master_failover_state", "no-failover"),
            ("master_replid", runID), ("master_replid2", String(repeating: "0", count: 40)),
            ("master_repl_offset", "0"), ("second_repl_offset", "-1"), ("repl_backlog_active", "0"),
            ("repl_backlog_size", "0"), ("repl_backlog_first_byte_offset", "0"), ("repl_backlog_histlen", "0"),
        ]
    }

    private var processor: [Line] {
        let (user, system) = HostProcess.processorSeconds
        return [
            ("used_cpu_sys", NumberText.fixed(system, 6)), ("used_cpu_user", NumberText.fixed(user, 6)),
            ("used_cpu_sys_children", "0.000000"), ("used_cpu_user_children", "0.000000"),
        ]
    }
}

// MARK: - Statistics

extension InfoPage {
    private var stats: [Line] {
        let counts = counts
        return [
            ("total_connections_received", "\(sum { $0.totals.accepted })"),
            ("total_commands_processed", "\(counts.calls)"),
            ("instantaneous_ops_per_sec", "\(sum { $0.commandsPerSecond })"),
            ("total_net_input_bytes", "\(sum { $0.totals.received })"),
            ("total_net_output_bytes", "\(sum { $0.totals.sent })"),
            ("rejected_connections", "\(sum { $0.totals.rejected })"), ("sync_full", "0"),
            ("sync_partial_ok", "0"), ("sync_partial_err", "0"), ("expired_keys", "\(sum { $0.totals.expired })"),
            ("evicted_keys", "\(sum { $0.totals.evicted })"), ("evicted_clients", "\(sum { $0.pubsub.dropped })"),
            ("keyspace_hits", "\(sum { $0.totals.hits })"), ("keyspace_misses", "\(sum { $0.totals.misses })"),
            ("pubsub_channels", "\(sum { $0.pubsub.channels })"), ("pubsub_patterns", "\(sum { $0.pubsub.patterns })"),
            ("pubsubshard_channels", "\(sum { $0.pubsub.shardChannels })"),
            ("latest_fork_usec", "0"), ("total_forks", "0"), ("migrate_cached_sockets", "0"),
            ("tracking_total_keys", "0"), ("tracking_total_items", "0"), ("tracking_total_prefixes", "0"),
            ("unexpected_error_replies", "0"), ("total_error_replies", "\(counts.errorCount)"),
        ]
    }

    private var commands: [Line] {
        let counts = counts
        return zip(CommandTable.shared.rows, counts.rows).compactMap { command, row in
            guard !row.isEmpty else { return nil }
            let mean = row.calls == 0 ? 0 : Double(row.microseconds) / Double(row.calls)
            let value =
                "calls=\(row.calls),usec=\(row.microseconds),usec_per_call=\(NumberText.fixed(mean, 2)),"
                + "rejected_calls=\(row.rejected),failed_calls=\(row.failed)"
            return ("cmdstat_\(command.name)", value)
        }
    }

    private var errors: [Line] {
        counts.errors.sorted { $0.key < $1.key }.map { ("errorstat_\($0.key)", "count=\($0.value)") }
    }

    private var keyspace: [Line] {
        DatabaseNumber.all.compactMap { shown -> Line? in
            let number = shown.index
            // A node that neither serves a durable database nor is its standby knows only the number of keys.
            let report = CacheService.of(node).durableReports[shown.database]
            let entries = max(sum { $0.databases[number].entries }, report.isServedHere ? 0 : report.size.keys)
            guard entries > 0 else { return nil }
            let expiring = sum { $0.databases[number].expiring }
            let left = sum { Double($0.databases[number].meanTimeLeft) * Double($0.databases[number].expiring) }
            return (
                "db\(node.live.number(of: shown.database))",
                "keys=\(entries),expires=\(expiring),avg_ttl=\(Int(left / Double(max(expiring, 1))))"
            )
        }
    }
}
