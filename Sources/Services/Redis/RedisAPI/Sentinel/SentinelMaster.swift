import Cluster
import Host
import Web

/// The node that all Sentinels name. Every node serves every key, so the choice only has to be the same everywhere and
/// to follow failures. The primary of databases 0 and 8 is both, and it saves queue libraries a hop.
struct SentinelMaster: Equatable {
    let host: String
    let port: Int

    /// Returns nil if the node has no majority, or knows no master with an address in the roster.
    init?(_ view: ClusterView) {
        guard view.hasMajority, let id = view.partitions.master, let node = view.snapshot.roster[id] else {
            return nil
        }
        host = node.host
        port = node.resp
    }

    init(host: String, port: Int) {
        self.host = host
        self.port = port
    }
}
