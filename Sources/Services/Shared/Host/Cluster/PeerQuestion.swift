/// A request to another node over the control link: one byte for the kind, followed by its arguments.
package enum PeerQuestion: UInt8, CaseIterable {
    /// "How are you?" Answered with `NodeFigures`.
    case figures = 1
    /// "How far is your clock?" Answered with `ClockAnswer`.
    case clock = 2
    /// "These tags are invalidated." See `TagQuestion`.
    case invalidate = 3
    /// "Own nothing." Answered with a `NodeCluster.DrainAnswer`.
    case drain = 4
    /// "Own again what is yours." The same.
    case undrain = 5
    /// About the registry of what operators change.
    case registry = 6
    /// About circuit breakers.
    case breakers = 7
    /// About figures that applications report.
    case metrics = 8
    /// About who leads job partitions.
    case jobs = 9
    /// "Who has asked you for jobs?"
    case workers = 10
    /// About Lua scripts: see `ScriptQuestion`.
    case scripts = 11
    /// "Which keys with this prefix are read most?" See `HotKeyReport`.
    case hotKeys = 12
    /// "How many clients have subscribed to these channels?" See `SubscriberQuestion`.
    case subscribers = 13
    /// "How far have you switched to durable groups?" Both ways it has a `DurableMode`.
    case groups = 14

    package var payload: [UInt8] { [rawValue] }

    /// Nil: a later version asks something that this one does not know.
    init?(payload: [UInt8]) {
        guard let first = payload.first else { return nil }
        self.init(rawValue: first)
    }
}
