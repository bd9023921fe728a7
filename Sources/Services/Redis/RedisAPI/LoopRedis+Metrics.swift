import Host
import Reactor
import Web

extension LoopRedis {
    func add(to reading: inout LoopReading) {
        reading.clients += resp.clients.count
        reading.families += commandFamilies + pubsubFamilies
    }

    /// Adds this loop's new commands and errors to the node's sums, so that a look at the cluster wakes no loop.
    func shareTraffic() {
        guard exchange(&resp.hasNewCalls, with: false) || executor.statistics.errorCount != sharedTraffic.errors else {
            return
        }
        let traffic = (commands: resp.callCount, errors: executor.statistics.errorCount)
        executor.redis.traffic.add(
            commands: traffic.commands &- sharedTraffic.commands, errors: traffic.errors &- sharedTraffic.errors)
        sharedTraffic = traffic
    }

    private var commandFamilies: [MetricFamily] {
        let counts = resp.counts
        var commands = MetricFamily(MetricName.respCommands, .counter, "Redis commands run.")
        for (command, row) in zip(CommandTable.shared.rows, counts.rows) where row.calls > 0 {
            commands.add(row.calls, ("command", command.name))
        }
        var errors = MetricFamily("tribe_resp_errors_total", .counter, "Redis errors returned, by code.")
        for (code, count) in counts.errors.sorted(by: { $0.key < $1.key }) { errors.add(count, ("error", code)) }
        return [
            gauge(MetricName.respConnections, "Open connections of the Redis protocol by loop.", resp.clients.count),
            commands, errors,
            MetricFamily(
                "tribe_resp_unknown_pops_total", .counter,
                "Tries of blocking commands that were repeated although they may have taken an item.",
                waits.unknownOutcomes),
        ]
    }

    private var pubsubFamilies: [MetricFamily] {
        let statistics = pubsub.statistics
        var dropped = MetricFamily.droppedClients
        dropped.add(statistics.dropped, ("reason", "output"))
        return [
            gauge("tribe_pubsub_channels", "Channels with subscribers on the loop.", statistics.channels),
            gauge("tribe_pubsub_patterns", "Patterns with subscribers on the loop.", statistics.patterns),
            MetricFamily("tribe_pubsub_messages_total", .counter, "Messages published.", statistics.messages),
            // Every loop reads the whole node's backlog.
            MetricFamily(
                "tribe_pubsub_backlog_bytes", .gauge, "Unread messages, and unread replies to long pipelines.",
                executor.redis.pubsub.backlog.used, merging: .highest),
            dropped,
        ]
    }

    private func gauge(_ name: String, _ help: String, _ value: Int) -> MetricFamily {
        var family = MetricFamily(name, .gauge, help)
        family.add(value, ("loop", "\(executor.loop.index)"))
        return family
    }
}
