import CacheEngine
import Cluster
import Host
import Reactor

// MONITOR shows every command to the monitors of all loops. Monitors on the command's own loop get the line at once;
// other loops get a turn's lines in one message.

extension PubSubHub {
    func addMonitor(_ monitor: any CommandMonitor) {
        monitors.append(monitor)
        redis.pubsub.addMonitors(1, loop: loop.index)
        updateStatistics()
    }

    func removeMonitor(_ id: SubscriberID) {
        guard let index = monitors.firstIndex(where: { $0.subscriberID == id }) else { return }
        monitors.remove(at: index)
        redis.pubsub.addMonitors(-1, loop: loop.index)
        updateStatistics()
    }

    /// Shows a command of this loop, unless it is hidden from MONITOR. A nil `command` is always shown.
    func showToMonitors(
        _ command: Command?, _ arguments: Arguments, from address: String, in database: DatabaseID = .httpCache
    ) {
        guard redis.pubsub.hasMonitors, command?.isShownToMonitors ?? true else { return }
        let number = node.live.number(of: database)
        let line = MonitorLine.text(of: arguments, from: address, in: number, microseconds: WallClock.microseconds)
        sendToMonitors([line])
        guard !redis.pubsub.monitoredLoops(besides: loop.index).isEmpty else { return }
        if linesToSend.isEmpty { loop.execute { [self] in sendLines() } }
        linesToSend.append(line)
        linesToSendBytes += line.count
        if linesToSendBytes > Self.linesBytesMax { sendLines() }
    }

    private func sendToMonitors(_ lines: [[UInt8]]) {
        // Iterates over a copy, because a slow monitor may be removed during the call.
        for monitor in monitors {
            for line in lines { monitor.sendMonitorLine(line) }
        }
        dropSlowestIfOver()
    }

    private func sendLines() {
        let lines = linesToSend
        let bytes = linesToSendBytes
        linesToSend = []
        linesToSendBytes = 0
        guard !lines.isEmpty else { return }
        let pubsub = redis.pubsub
        for index in pubsub.monitoredLoops(besides: loop.index) {
            let other = node.loopSet.loops[index]
            guard pubsub.sendLines(bytes, to: index) else {
                // That loop is too far behind. Disconnect its monitors, which would otherwise miss lines.
                other.execute { PubSubHub.of(other).dropMonitors() }
                continue
            }
            other.execute {
                pubsub.receivedLines(bytes, on: index)
                PubSubHub.of(other).sendToMonitors(lines)
            }
        }
    }

    private func dropMonitors() {
        for monitor in monitors { monitor.drop() }
    }
}

extension Command {
    /// Whether MONITOR shows the command. Admin commands are hidden.
    fileprivate var isShownToMonitors: Bool { flags.isDisjoint(with: [.admin, .skipMonitor]) }
}
