import Reactor
import RedisCommands

extension RESPConnection: CommandMonitor {
    /// Shows this client every command from now on. A repeated MONITOR does nothing and gets no reply.
    func monitor() throws(CommandError) {
        try refuseInTransaction()
        guard !session.isMonitor else { return }
        openPushes()
        session.isMonitor = true
        PubSubHub.of(connection.loop).addMonitor(self)
        replyInTurn { $0.ok() }
    }

    func stopMonitoring() {
        guard session.isMonitor else { return }
        session.isMonitor = false
        PubSubHub.of(connection.loop).removeMonitor(subscriberID)
    }

    func sendMonitorLine(_ line: [UInt8]) {
        pushes?.push { output in
            output.append("+")
            output.append(line)
            output.append("\r\n")
        }
    }

    func drop() { pushes?.drop() }

    /// Shows a started command to all monitors. EXEC is shown when it finishes, after its commands.
    func showToMonitors(_ command: Command, _ arguments: Arguments) {
        if case .control(.exec) = command.handler { return }
        PubSubHub.of(connection.loop).showToMonitors(command, arguments, from: session.address, in: session.database)
    }

    /// `exec` is nil if there were no monitors when EXEC began.
    func showToMonitors(_ transaction: [QueuedCommand], exec: ArgumentList?, isDone: Bool) {
        guard let exec else { return }
        let hub = PubSubHub.of(connection.loop)
        for queued in isDone ? transaction : [] {
            hub.showToMonitors(queued.command, queued.list.arguments, from: session.address, in: queued.database)
        }
        hub.showToMonitors(nil, exec.arguments, from: session.address, in: session.database)
    }
}
