import Reactor
import Replication

/// One loop's state of CLIENT PAUSE.
struct ClientPause: Sendable {
    /// Every command is held back, not just those that write.
    var holdsAll: Bool
    var end: MonotonicTime

    /// Longer pauses are capped at this, about 35 years.
    static let timeMax: Int64 = 1 << 40
}

// Each loop has its own pause, started and ended by a message, so that connections need not read shared state.

extension RESPLoopServer {
    /// Holds commands back for `time`. An existing pause can only be extended or widened.
    func pause(holdsAll: Bool, time: Interval) {
        let end = executor.loop.monotonicNow + time
        let present = pause ?? ClientPause(holdsAll: holdsAll, end: end)
        let pause = ClientPause(holdsAll: holdsAll || present.holdsAll, end: max(end, present.end))
        self.pause = pause
        let timer = pauseTimer ?? LoopTimer(loop: executor.loop) { [unowned self] in endPause() }
        pauseTimer = timer
        timer.start(after: pause.end.since(executor.loop.monotonicNow))
    }

    func endPause() {
        pauseTimer?.stop()
        pause = nil
        let connections = held.values.sorted { $0.session.id < $1.session.id }
        held = [:]
        for connection in connections { connection.resumeAfterPause() }
    }

    /// Whether the pause holds this command back.
    @inline(__always)
    func holds(_ command: Command, _ arguments: Arguments, _ session: ClientSession) -> Bool {
        guard let pause else { return false }
        guard !pause.holdsAll else { return true }
        guard case .control(.exec) = command.handler else { return mayWrite(command, arguments) }
        return session.transaction?.commands.contains { mayWrite($0.command, $0.list.arguments) } ?? false
    }

    private func mayWrite(_ command: Command, _ arguments: Arguments) -> Bool {
        guard !command.flags.isDisjoint(with: [.write, .mayReplicate]) else { return false }
        return !command.isScript || !executor.scripts.declaresNoWrites(command, arguments)
    }

    func hold(_ command: Command, of connection: RESPConnection) {
        connection.session.isHeldCommandBlocking = command.flags.contains(.blocking)
        connection.flow.notePause()
        held[connection.session.id] = connection
    }
}

extension RESPConnection {
    /// A held connection is not read, so its command came with the latest input.
    func dropIfGoneDuringHold() -> Bool {
        guard !session.isHeldCommandBlocking else { return presence.dropIfGone() }
        return presence.dropIfGone(afterWaiting: connection.loop.monotonicNow.since(session.latestAt))
    }

    fileprivate func resumeAfterPause() {
        guard !dropIfGoneDuringHold() else { return connection.close() }
        flow.notePauseEnd()
        connection.resumeAtEndOfTurn()
    }
}
