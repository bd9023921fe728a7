import Reactor

/// Decides when a node tells its subscribers of a new master. A pure core.
///
/// ioredis ends for good if `+switch-master` arrives while it is asking the Sentinels, which it does as soon as its
/// connection has closed. So a new master is named at once, but announced only when those lookups are over.
struct MasterAnnouncer {
    typealias Message = (channel: String, text: String)

    static let delay = Interval.seconds(3)

    /// The first master that this node could name, and then the one that it announced last.
    private var announced: SentinelMaster?
    /// Nil while this node can name none.
    private var current: SentinelMaster?

    /// Returns true if the master has changed. Call `announce` once it has stayed the same for `delay`.
    mutating func updateMaster(_ master: SentinelMaster?) -> Bool {
        defer {
            current = master
            announced = announced ?? master
        }
        return master != current
    }

    /// The messages, in the words of Redis Sentinel. node-redis does not listen to the first.
    mutating func announce(name: String) -> [Message] {
        guard let old = announced, let new = current, new != old else { return [] }
        announced = new
        return [
            (SentinelEvents.switchMaster, "\(name) \(old.host) \(old.port) \(new.host) \(new.port)"),
            (SentinelEvents.masterDown, "master \(name) \(old.host) \(old.port)"),
        ]
    }
}
