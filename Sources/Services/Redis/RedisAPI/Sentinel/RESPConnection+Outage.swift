import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication

// A node that cannot serve disconnects its clients. Libraries ask the Sentinels again only when a connection closes;
// after an error reply they stay connected forever, or their workers exit.

extension RESPLoopServer {
    func adopt(hasMajority: Bool) {
        self.hasMajority = hasMajority
        guard !hasMajority else { return }
        for client in Array(clients.values) where client.followsMaster { client.hangUp() }
    }
}

extension RESPConnection {
    /// Clients of a cache stay, because any node serves the cache.
    fileprivate var followsMaster: Bool {
        session.isSubscriber || session.database.hasOnePartition || session.nextDatabase.hasOnePartition
    }

    /// Sends the replies that are written already, and no more.
    func hangUp() {
        connection.finish()
        end()
    }

    /// Counts the error of a command, before its reply is written. See `leaveIfOutage`.
    ///
    /// - Parameter database: of a queued command, which may differ from the connection's.
    func noteFailure(_ error: CommandError, of row: Int, in database: DatabaseID? = nil) {
        server.statistics.countFailure(error, of: row)
        executor.noteRefusal(error, of: executor.table.rows[row], in: database ?? session.database)
        leaveIfOutage(error)
    }

    /// If the error signals an outage, closes the connection instead of sending the reply, or just after it.
    func leaveIfOutage(_ error: CommandError) {
        if hangsUp(after: error) { hangUp() } else if followsMaster, isOutage(error) { end() }
    }

    /// Without a majority, this client connected after the others were closed, so it gets the error first.
    func hangsUp(after error: CommandError) -> Bool { server.hasMajority && followsMaster && isOutage(error) }

    /// Whether the error says that this node is of no use, while another may be.
    private func isOutage(_ error: CommandError) -> Bool {
        if error == .stoodStill || error == .outside { return true }
        guard error.isUnanswered else { return false }
        // After a freeze, requests time out while all members still look alive.
        return !LoopParts.of(connection.loop).cluster.view.hasAliveMajority || coordinator.replicas.isStale
    }
}

extension CommandError {
    fileprivate var isUnanswered: Bool { self == .outcomeUnknown || kind == .unavailable }
}
