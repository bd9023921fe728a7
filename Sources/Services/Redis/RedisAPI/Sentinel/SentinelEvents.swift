import Reactor

/// The channels on which Redis Sentinel publishes its events.
///
/// Clients subscribe to several in one command, so every token may subscribe to all of them. Clients send their
/// password to any address announced there, so only the node itself may publish.
enum SentinelEvents {
    static let switchMaster = "+switch-master"
    static let masterDown = "+sdown"

    /// The events in Redis Sentinel's manual. go-redis asks for `+replica-reconf-done`, and node-redis for
    /// `switch-master` without its sign.
    private static let channels = [
        switchMaster, "switch-master", masterDown, "-sdown", "+odown", "-odown", "+slave", "+sentinel", "-dup-sentinel",
        "+reboot", "+reset-master", "+new-epoch", "+try-failover", "+elected-leader", "+selected-slave",
        "+failover-detected", "+failover-state-select-slave", "+failover-state-send-slaveof-noone",
        "+failover-state-reconf-slaves", "+failover-end", "+failover-end-for-timeout", "-failover-abort-no-good-slave",
        "+slave-reconf-sent", "+slave-reconf-inprog", "+slave-reconf-done", "+replica-reconf-done", "+tilt", "-tilt",
    ].map { Array($0.utf8) }

    /// The other four patterns of node-redis are names of channels.
    private static let patterns = ["[-+]sdown", "[-+]odown"].map { Array($0.utf8) }

    static func isReserved(_ channel: Span<UInt8>) -> Bool { has(channels, channel) }

    /// Whether the pattern is one that matches only these channels. It is compared as text.
    static func isOpenPattern(_ pattern: Span<UInt8>) -> Bool { isReserved(pattern) || has(patterns, pattern) }

    private static func has(_ names: [[UInt8]], _ name: Span<UInt8>) -> Bool {
        for known in names where known.count == name.count && name.isEqual(to: known.span) { return true }
        return false
    }
}
