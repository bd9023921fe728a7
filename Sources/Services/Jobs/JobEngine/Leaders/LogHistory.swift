import Cluster
package import Raft

/// A copy's summary of its log, so that a sole voter which has forgotten a part of it is found out
/// (job rule: sole voter).
///
/// The ends of two logs cannot tell that: a sole voter begins a new term at each start, so its end is the later one.
package struct LogHistory: Hashable, Sendable {
    package let committed: LogPosition
    /// See `RaftCore.lastingMembersIndex`.
    package let membersIndex: LogIndex
    /// The latest terms of a sole voter. Of other copies, only the end of the log.
    package let outline: LogOutline

    private static let termsMax = 64

    package init(committed: LogPosition, membersIndex: LogIndex, outline: LogOutline) {
        self.committed = committed
        self.membersIndex = membersIndex
        self.outline = outline
    }

    package init(_ raft: RaftCore) {
        var outline = raft.members.hasSoleVoter(raft.own) ? raft.log : LogOutline(base: raft.log.last)
        if let older = outline.terms.dropLast(Self.termsMax).last { outline.compact(through: older.index) }
        self.init(
            committed: raft.log.position(at: raft.committed), membersIndex: raft.lastingMembersIndex, outline: outline)
    }

    /// False if the entry is too old to tell.
    func lacks(_ entry: LogPosition) -> Bool { entry.index >= outline.base.index && !outline.contains(entry) }
}

extension WireWriter {
    mutating func append(_ history: LogHistory) {
        append(history.committed)
        append(history.membersIndex.rawValue)
        append(history.outline.base)
        append(list: history.outline.terms) { $0.append($1) }
        append(history.outline.lastIndex.rawValue)
    }
}

extension WireReader {
    mutating func logHistory() throws(WireError) -> LogHistory {
        let committed = try logPosition()
        let membersIndex = try logIndex()
        let base = try logPosition()
        let terms = try list(max: Int(UInt8.max)) { reader throws(WireError) in try reader.logPosition() }
        let last = try logIndex()
        guard terms.first.map({ $0.index == base.index.next && last > base.index }) ?? (last == base.index) else {
            throw .invalid
        }
        let outline = LogOutline(base: base, terms: terms, lastIndex: last)
        return LogHistory(committed: committed, membersIndex: membersIndex, outline: outline)
    }
}
