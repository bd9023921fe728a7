import Cluster
import Host
import Reactor
import RedisCommands

// Redis connections during the move of databases 1 to 7. See `MoveHold`.

extension RESPLoopServer {
    /// Call it after `move` has changed.
    func followMove(hasNewStage: Bool) {
        let hasClosed = hasNewStage && move.record.stage == .closed
        if hasClosed { settledAt = executor.loop.monotonicNow + node.live.requestTime + .seconds(1) }
        for client in Array(clients.values) {
            if hasClosed { client.unsettled = client.workInFlight }
            if hasNewStage { client.session.watched.voidIfMoving() }
            client.followNumber()
        }
        resumeHeld()
    }

    /// Whether each command from before the node closed is answered or past its deadline.
    var isSettled: Bool { executor.loop.monotonicNow >= settledAt || clients.values.allSatisfy(\.isSettled) }

    /// Lets the connections go on whose command has waited too long, so that it is refused.
    func endLongHolds() {
        guard move.record.holdsAny, held.values.contains(where: \.hasWaitedTooLong) else { return }
        resumeHeld()
    }
}

extension RESPConnection {
    /// The commands that were under way at one moment.
    struct WorkInFlight {
        /// The number after that of the last pending reply.
        var replyEnd = 0
        /// A command that holds up later ones.
        var isAwaited = false
    }

    fileprivate var workInFlight: WorkInFlight {
        WorkInFlight(replyEnd: order.first + order.count, isAwaited: flow.isWaiting)
    }

    /// A blocked command takes nothing between its tries, and asks before each.
    fileprivate var isSettled: Bool {
        order.first >= unsettled.replyEnd && (!unsettled.isAwaited || blocked?.run.isBetweenTries == true)
    }

    fileprivate var hasWaitedTooLong: Bool { connection.loop.monotonicNow >= session.latestAt + MoveHold.timeMax }

    /// Whether the next command must leave the fast path, to be held or noted.
    var concernsMove: Bool {
        server.move.record.holds(session.number) || (server.move.notesUse(of: session.number) && !session.isUseNoted)
    }

    fileprivate func followNumber() {
        session.followNumbers(server.node.live)
        updateMode()
        blocked?.run.followClient()
    }

    enum MoveVerdict {
        case run, hold, refuse
    }

    /// A command that is only queued waits with its EXEC.
    func reconcileForMove(_ command: Command, _ arguments: Arguments) -> MoveVerdict {
        if command.reachesKeys { noteUse() }
        let isHeld: Bool
        if let transaction = session.transaction {
            guard case .control(.exec) = command.handler else { return .run }
            isHeld = zip(transaction.commands, transaction.numbers).contains {
                server.move.holds($0.command, $0.list.arguments, in: $1)
            }
        } else {
            isHeld = server.move.holds(command, arguments, in: session.number)
        }
        return !isHeld ? .run : hasWaitedTooLong ? .refuse : .hold
    }

    func noteUse() {
        guard server.move.notesUse(of: session.nextNumber) else { return }
        server.move.noteUse(
            of: session.nextNumber, from: connection.peerAddress?.host, by: session.caller,
            now: connection.loop.monotonicNow)
        session.isUseNoted = true
        updateMode()
    }

    /// Has the next command noted too. Call it now and then, so that the others keep the fast path.
    func renewUseNote() {
        guard session.isUseNoted else { return }
        session.isUseNoted = false
        updateMode()
    }
}
