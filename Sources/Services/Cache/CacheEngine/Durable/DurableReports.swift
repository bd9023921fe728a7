package import Cluster
import Reactor

/// The status of a durable database, as one node sees it.
package struct DurableReport: Equatable, Sendable {
    package enum DiagnosticKind: CaseIterable, Sendable {
        /// The database's log has not answered yet, or this node has been unable to reach or claim it for several
        /// seconds.
        case noLog
        case loading
        /// The in-memory database cannot be migrated, because its newest keys may be on unreachable nodes. Requests
        /// wait.
        case cannotMoveIn
        /// The last load found no memory for a key.
        case tooLarge
        /// The last load met a record that it could not read or apply.
        case unreadable
        case diskShort
        /// This node would refuse additions, so it leaves the database to another.
        case memoryShort

        package var isUnloadable: Bool { self == .tooLarge || self == .unreadable }
    }

    package internal(set) var size = DurableSize()
    package internal(set) var isServedHere = false
    /// Whether this node follows the log without serving the database, and has read the log to its end.
    package internal(set) var isStandby = false
    /// Whether this node may become the next primary, but is still loading its standby copy from the log.
    package internal(set) var isCold = false
    /// Whether this node is the primary, and is loading a log that has keys.
    package internal(set) var isReplaying = false
    /// Whether this node should serve the database.
    var hasRole = true
    /// The database's current problem, if any. A node without the role reports why it would decline it. The default
    /// applies until the first report.
    package internal(set) var trouble: DiagnosticKind? = .noLog
    /// Whether the log has reported no keys, and the in-memory database has none to migrate either.
    package internal(set) var isKnownEmpty = false
    /// The number of loads since the node started. `appends` counts writes to the log over the same time.
    package internal(set) var loads = 0
    package internal(set) var appends = 0
    /// The part of `size.bytes` that this node's table does not hold.
    var bytesElsewhere = 0
    /// The part of `size.keys` that this node's table does not hold.
    var keysElsewhere = 0

    /// Whether this node should serve the database but cannot. An empty database counts as down only if its log cannot
    /// be loaded.
    package var isDown: Bool {
        guard hasRole, let trouble else { return false }
        return trouble.isUnloadable || (isServedHere ? trouble == .noLog && size.keys > 0 : !isKnownEmpty)
    }
}

package typealias DurableReportHandler = (DatabaseID, _ old: DurableReport, _ new: DurableReport) -> Void

/// The reports of all durable databases, for status and metrics. Safe to use from any thread.
package final class DurableReports: Sendable {
    private let reports = Locked([DurableReport](repeating: DurableReport(), count: DatabaseID.storedCount))

    package init() {}

    package internal(set) subscript(database: DatabaseID) -> DurableReport {
        get { reports.withLock { $0[database.index] } }
        set { reports.withLock { $0[database.index] = newValue } }
    }
}
