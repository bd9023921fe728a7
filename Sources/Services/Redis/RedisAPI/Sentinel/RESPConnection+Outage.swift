import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication

// A node that cannot serve lets its clients go. Libraries ask the Sentinels again only when a connection closes. At an
// error they stay for good, or their workers exit.

extension RESPLoopServer {
    func adopt(hasMajority: Bool) {
        self.hasMajority = hasMajority
        guard !hasMajority else { return }
        for client in Array(clients.values) where client.followsMaster { client.hangUp() }
    }
}

extension RESPConnection {
    /// Clients of databases 0 to 7 stay, because any node serves the cache.
    fileprivate var followsMaster: Bool {
        session.isSubscriber || session.database.isGroup || session.nextDatabase.isGroup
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

    /// Closes the connection in place of the reply that is waited for, or after it.
    func leaveIfOutage(_ error: CommandError) {
        guard followsMaster, isOutage(error) else { return }
        // Without a majority, the connection was made after the others were closed. Its client learns why.
        if server.hasMajority { hangUp() } else { end() }
    }

    /// Whether the error says that this node is of no use, while another may be.
    private func isOutage(_ error: CommandError) -> Bool {
        if error == .stoodStill || error == .outside { return true }
        guard error.isUnanswered else { return false }
        // After a freeze, requests time out while all members still look alive.
        return !LoopParts.of(connection.loop).cluster.view.hasAliveMajority || coordinator.replicas.isStale
    }
}

extension CommandError {
    fileprivate var isUnanswered: Bool { self == .outcomeUnknown || text.hasPrefix("CLUSTERDOWN ") }
}
