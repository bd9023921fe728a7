package import Cluster
import Reactor

/// One node's knowledge of a durable group.
package struct DurableReport: Equatable, Sendable {
    package enum Trouble: CaseIterable, Sendable {
        /// Its log has not answered yet, or has answered no claim for some seconds.
        case noLog
        case loading
        /// Requests wait because the newest keys of the old database may be on nodes that are away.
        case cannotMoveIn
        /// The last load found no memory for a key.
        case tooLarge
        /// The last load met a record that it could not read or apply.
        case unreadable
        case diskShort

        package var isUnloadable: Bool { self == .tooLarge || self == .unreadable }
    }

    package internal(set) var size = DurableSize()
    package internal(set) var isServedHere = false
    /// This node follows the log, and has read it to its end.
    package internal(set) var isStandby = false
    /// This node may be the next primary, and is still loading its standby.
    package internal(set) var isCold = false
    /// Only the primary of the home partition reports trouble. The default applies until the first report.
    package internal(set) var trouble: Trouble? = .noLog
    /// The log has said that there are no keys, and none are waiting to move in.
    package internal(set) var isKnownEmpty = false
    /// Counts since the node started.
    package internal(set) var loads = 0
    package internal(set) var appends = 0
    /// The part of `size.bytes` that this node's table does not hold.
    var bytesElsewhere = 0
    /// The part of `size.keys` that this node's table does not hold.
    var keysElsewhere = 0

    /// This node should serve the group and does not, although it may have keys or a log that cannot be loaded.
    package var isDown: Bool { trouble.map { $0.isUnloadable || (!isServedHere && !isKnownEmpty) } ?? false }
}

package typealias DurableReportHandler = (DatabaseID, _ old: DurableReport, _ new: DurableReport) -> Void

/// The reports of all groups, for status and metrics. Any thread.
package final class DurableReports: Sendable {
    private let reports = Locked([DurableReport](repeating: DurableReport(), count: DatabaseID.storedCount))

    package init() {}

    package internal(set) subscript(database: DatabaseID) -> DurableReport {
        get { reports.withLock { $0[database.index] } }
        set { reports.withLock { $0[database.index] = newValue } }
    }
}
