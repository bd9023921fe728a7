package import Cluster
package import Raft

/// Whether the files of a node have, or once had, a job or a queue.
package enum JobUse: UInt8, Comparable, Sendable {
    case unused = 0
    /// A file is not open.
    case unknown = 1
    case used = 2

    package static func < (left: JobUse, right: JobUse) -> Bool { left.rawValue < right.rawValue }
}

/// A node's report on its copies of job partitions. It goes to all peers once a second, and immediately when a leader,
/// the members or a copy's state changes. Nodes without a copy use it to find a partition's leader.
package struct JobReport: Hashable, Sendable {
    /// The revision of the node's `JobManifest`, or 0 if it has none.
    package var revision: UInt32 = 0
    /// False while the node drains or its clock is wrong (job rule: leadership transfer).
    package var mayLead = true
    package var copies: [JobPartitionID: Copy] = [:]
    package var notes = Notes()

    package init() {}

    package struct Notes: Hashable, Sendable {
        package var use = JobUse.unknown
        /// The node is restoring a backup, so all nodes must refuse new jobs.
        package var isRestoring = false
        /// The nodes to which this node cannot relay messages.
        package var unheard: [NodeID] = []
        /// Problems and advice for the operator, shown by `tribe status`.
        package var notices: [String] = []
        /// Sent as part of the `JobHistoryReport`.
        package var directory = CloneCheck.Standing.own

        package init() {}
    }

    package struct Copy: Hashable, Sendable {
        package enum State: UInt8, Sendable {
            case opening = 0
            case open = 1
            /// A disk operation failed. The node keeps trying.
            case failed = 2
            /// The file is gone or was set aside.
            case missing = 3
        }

        package var logID: UInt64
        package var state: State
        package var term = Term.zero
        package var isLeader = false
        /// This copy leads, and `members` are committed.
        package var isSettled = false
        package var last = LogPosition.zero
        package var members = RaftMembers.none
        /// On a leader, the number of entries that each of `members.all` lacks.
        package var behind: [UInt64] = []
        /// Describes a problem with the disk or the file. Such a copy leads only if no other can.
        package var trouble: String?
        /// Sent in a message of its own. Nil until it is measured.
        package var room: JobDiskSpace?
        /// Sent as part of the `JobHistoryReport`. Nil unless the file is open.
        package var history: LogHistory?

        package init(logID: UInt64, _ state: State) {
            self.logID = logID
            self.state = state
        }
    }
}

extension JobReport {
    private static let troubleBytesMax = 1_024

    private static let noticesMax = 1_024

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 32 + 160 * copies.count)
        writer.append(notes.use.rawValue)
        writer.append(notes.isRestoring)
        writer.append(list: notes.unheard) { $0.append($1) }
        writer.append(list: Array(notes.notices.prefix(Self.noticesMax))) { $0.append(text: $1) }

        writer.append(revision)
        writer.append(mayLead)
        for (id, copy) in copies.sorted(by: { $0.key < $1.key }) {
            writer.append(id.rawValue)
            writer.append(copy.logID)
            writer.append(copy.state.rawValue)
            writer.append(copy.term.rawValue)
            writer.append(copy.isLeader)
            writer.append(copy.isSettled)
            writer.append(copy.last)
            writer.append(copy.members)
            writer.append(UInt8(copy.behind.count))
            for count in copy.behind { writer.append(count) }
            writer.append { $0.append(raw: Array((copy.trouble ?? "").utf8.prefix(Self.troubleBytesMax))) }
        }
        return writer.bytes
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        notes.use = try reader.word()
        notes.isRestoring = try reader.flag()
        notes.unheard = try reader.list(max: Roster.nodesMax) { reader throws(WireError) in try reader.nodeID() }
        notes.notices = try reader.list(max: Self.noticesMax) { reader throws(WireError) in try reader.text() }

        revision = try reader.number()
        mayLead = try reader.flag()
        while reader.remaining > 0 {
            let id = try reader.jobPartition()
            var copy = Copy(logID: try reader.number(), try reader.word())
            copy.term = try reader.term()
            copy.isLeader = try reader.flag()
            copy.isSettled = try reader.flag()
            copy.last = try reader.logPosition()
            copy.members = try reader.raftMembers()
            for _ in 0..<(try reader.number(UInt8.self)) { copy.behind.append(try reader.logIndex().rawValue) }
            let length = Int(try reader.number(UInt32.self))
            guard length <= Self.troubleBytesMax else { throw .tooLong }
            if length > 0 { copy.trouble = String(decoding: try reader.raw(length), as: UTF8.self) }
            copies[id] = copy
        }
    }
}
