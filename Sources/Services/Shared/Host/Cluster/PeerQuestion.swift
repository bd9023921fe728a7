/// A request to another node over the control link: one byte for the kind, followed by its arguments.
package enum PeerQuestion: UInt8, CaseIterable {
    /// Asks for the node's `NodeFigures`.
    case figures = 1
    /// Asks for the node's clock. Answered with `ClockAnswer`.
    case clock = 2
    /// Invalidates tags. See `TagQuestion`.
    case invalidate = 3
    /// Tells the node to hand over its partitions. Answered with a `NodeCluster.DrainAnswer`.
    case drain = 4
    /// Undoes a drain. Answered with a `NodeCluster.DrainAnswer`.
    case undrain = 5
    /// About the registry of operators' runtime changes.
    case registry = 6
    /// About circuit breakers.
    case breakers = 7
    /// About figures that applications report.
    case metrics = 8
    /// About who leads job partitions.
    case jobs = 9
    /// Asks which workers have requested jobs from the node.
    case workers = 10
    /// About Lua scripts: see `ScriptQuestion`.
    case scripts = 11
    /// "Which keys with this prefix are read most?" See `HotKeyReport`.
    case hotKeys = 12
    /// "How many clients have subscribed to these channels?" See `SubscriberQuestion`.
    case subscribers = 13
    /// Asks for the node's `KeyCount` of a database.
    case keyCount = 15
    /// Asks for the node's slow log. See `SlowCommands`.
    case slowCommands = 16
    /// Asks for the node's `MoveReport` on a `DatabaseMove`.
    case move = 17
    /// "How many clients would get a message to each of these channels?" See `SubscriberQuestion`.
    case receivers = 18
    /// Takes the bulk link, so its empty answer proves that the long messages before it have arrived.
    case arrival = 19

    package var payload: [UInt8] { [rawValue] }

    /// Returns nil if the payload is empty or the question is unknown, as one from a later version may be.
    init?(payload: [UInt8]) {
        guard let first = payload.first else { return nil }
        self.init(rawValue: first)
    }
}
