package import Reactor

/// The `membership` settings, which decide how soon silence is noticed. Timeouts default to multiples of the heartbeat
/// interval.
package struct MembershipSettings: Equatable, Sendable {
    package var profile = Profile.lan
    private var given = Given()

    package init(profile: Profile = .lan) {
        self.profile = profile
    }

    /// The kind of network between the nodes.
    package enum Profile: String, CaseIterable, Sendable {
        case lan
        /// On one machine.
        case local

        fileprivate var heartbeat: Interval {
            switch self {
            case .lan: .milliseconds(250)
            case .local: .milliseconds(100)
            }
        }
    }

    /// The values that were set explicitly.
    private struct Given: Equatable, Sendable {
        var heartbeat: Interval?
        var suspectAfter: Interval?
        var unreachableMin: Interval?
        var unreachableMax: Interval?
        var stallMax: Interval?
    }

    /// Up to this many nodes, all pairs exchange heartbeats. Larger clusters use random probing.
    package var allPairsMax = 64
    /// The number of peers asked to probe a silent member.
    package var indirectProbes = 3
    /// The time between full state exchanges.
    package var exchangeInterval = Interval.seconds(10)

    package var heartbeat: Interval {
        get { given.heartbeat ?? profile.heartbeat }
        set { given.heartbeat = newValue }
    }

    /// The silence after which a member becomes suspect. Default: 4 heartbeats.
    package var suspectAfter: Interval {
        get { given.suspectAfter ?? 4 * heartbeat }
        set { given.suspectAfter = newValue }
    }

    /// The silence after which a member becomes unreachable, depending on the number of confirmations. Default: 10 to
    /// 16 heartbeats.
    package var unreachableMin: Interval {
        get { given.unreachableMin ?? 10 * heartbeat }
        set { given.unreachableMin = newValue }
    }

    package var unreachableMax: Interval {
        get { given.unreachableMax ?? 16 * heartbeat }
        set { given.unreachableMax = newValue }
    }

    /// A node whose own loop stalled for longer than this accuses no member. Default: 2 heartbeats.
    package var stallMax: Interval {
        get { given.stallMax ?? 2 * heartbeat }
        set { given.stallMax = newValue }
    }
}
