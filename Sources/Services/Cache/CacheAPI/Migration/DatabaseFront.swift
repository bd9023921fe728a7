package import Cluster
import Host
import Reactor

/// One loop's Redis clients, as the move of databases 1 to 7 sees them (durable rule: second move). Used on its loop.
package protocol DatabaseFront: AnyObject {
    /// Holds or releases commands, and lets each session follow its number to the database that it now selects.
    func adopt(_ record: MoveRecord)
    /// Whether each request from before the node closed is answered or past its deadline.
    var isQuiet: Bool { get }
    /// Those of the last minute.
    var oldNumberUses: [OldNumberUse] { get }
}

/// A client that has reached a cache under one of the numbers 1 to 7.
package struct OldNumberUse: Hashable, Sendable {
    package let cache: DatabaseID
    /// Its host and its token, for the operator.
    package let client: String

    package init(of cache: DatabaseID, by client: String) {
        self.cache = cache
        self.client = client
    }
}

extension EventLoop {
    var databaseFronts: [any DatabaseFront] { LoopParts.of(self).services.compactMap { $0 as? any DatabaseFront } }
}
