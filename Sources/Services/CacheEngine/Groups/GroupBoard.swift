package import Cluster
import Reactor

/// One node's knowledge of a durable group.
package struct GroupReport: Equatable, Sendable {
    package enum Trouble: CaseIterable, Sendable {
        /// Its log has answered no call for some seconds.
        case noLog
        /// Requests wait because the newest keys of the old database may be on nodes that are away.
        case cannotMoveIn
        case unloadable
        case diskShort
    }

    package internal(set) var size = GroupSize()
    package internal(set) var isServedHere = false
    /// Only the primary of the group's home reports any.
    package internal(set) var trouble: Trouble?
    /// Since the node started.
    package internal(set) var loads = 0
    package internal(set) var appends = 0

    var bytesElsewhere: Int { isServedHere ? 0 : size.bytes }
}

/// The reports of all groups, for status and metrics. Any thread.
package final class GroupBoard: Sendable {
    private let reports = Locked([GroupReport](repeating: GroupReport(), count: DatabaseID.storedCount))

    package init() {}

    package internal(set) subscript(database: DatabaseID) -> GroupReport {
        get { reports.withLock { $0[database.index] } }
        set { reports.withLock { $0[database.index] = newValue } }
    }
}
