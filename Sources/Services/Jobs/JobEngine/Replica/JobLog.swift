import DequeModule
import Raft
import Reactor

/// A partition's Raft log, in the same database as its jobs. One transaction changes the jobs and the number of the
/// last applied entry, so the two can't disagree after a crash (etcd #13766).
final class JobLog {
    var state: JobLogState
    /// All entries after `state.applied`.
    private(set) var unapplied: Deque<RaftEntry> = []
    /// The total size of the entries in the table.
    private(set) var bytes: Int

    /// The end of the log. The table gets these entries only if they are still needed at the next commit.
    private var unsaved: Deque<RaftEntry> = []
    /// The table is known to have no entries.
    private var isEmpty = false

    private let database: Database
    private let insert: Statement
    private let select: Statement
    private let selectTerm: Statement
    private let measure: Statement
    private let delete: Statement
    private let update: Statement

    /// Entries that one step deletes.
    private static let dropsMax: UInt64 = 10_000
    private static let end = LogIndex(rawValue: 1 << 62)

    init(_ database: Database, _ state: JobLogState) throws(DatabaseError) {
        self.database = database
        self.state = state
        insert = try database.prepare("INSERT INTO entries VALUES (?, ?, ?, ?, ?)")
        select = try database.prepare(
            "SELECT number, term, kind, checksum, bytes FROM entries WHERE number BETWEEN ? AND ? ORDER BY number")
        selectTerm = try database.prepare("SELECT term FROM entries WHERE number = ?")
        measure = try database.prepare("SELECT total(length(bytes)) FROM entries WHERE number BETWEEN ? AND ?")
        delete = try database.prepare("DELETE FROM entries WHERE number BETWEEN ? AND ?")
        update = try database.prepare("INSERT OR REPLACE INTO vote VALUES (1, ?, ?)")
        bytes = try measure.bind(0).bind(Self.end.rawValue).first { $0.int(0) } ?? 0
        unapplied = Deque(try read(state.applied.index.next, through: Self.end, bytesMax: .max))
    }

    /// Loads the persistent state that Raft starts from.
    func stored() throws(DatabaseError) -> RaftInitialState {
        try saveEntries()
        var outline = LogOutline(base: state.base)
        let positions = try database.prepare("SELECT number, term FROM entries ORDER BY number").all {
            LogPosition(index: LogIndex(rawValue: $0.uint(0)), term: Term(rawValue: $0.uint(1)))
        }
        for position in positions {
            guard position.index == outline.lastIndex.next, position.term >= outline.last.term else {
                throw Self.damaged(position.index)
            }
            outline.append(position)
        }
        guard outline.contains(state.applied) else { throw Self.damaged(state.applied.index) }

        var members = [state.members]
        for entry in unapplied {
            if case .members(let next) = entry.content { members.append(RaftMembersRecord(next, since: entry.index)) }
        }
        return RaftInitialState(
            hardState: state.hardState, log: outline, applied: state.applied.index, members: members)
    }

    func save() throws(DatabaseError) {
        let bytes = state.bytes
        try update.bind(XXH3.hash(bytes.span, seed: 0)).run(blob: bytes)
    }

    // MARK: Entries

    /// Appends entries, replacing any from the first one's index on. Pass false for `isStored` if they are applied at
    /// once and no other member will ask for them (job rule: log compaction).
    func append(_ entries: [RaftEntry], isStored: Bool) throws(DatabaseError) {
        guard let first = entries.first?.index else { return }
        if let last = unapplied.last, last.index >= first {
            unapplied.removeAll { $0.index >= first }
            try saveEntries()
            try remove(first, through: last.index)
        }
        let previous = unapplied.last?.index ?? state.applied.index
        precondition(first == previous.next, "a gap: entry \(first) after \(previous)")
        unapplied += entries
        if isStored { unsaved += entries }
    }

    /// Call it before a commit, and before reading the table.
    func saveEntries() throws(DatabaseError) {
        while let entry = unsaved.popFirst() {
            isEmpty = false
            let kind = entry.content.kind
            let content = entry.content.bytes
            insert.bind(entry.index.rawValue).bind(entry.term.rawValue).bind(Int(kind.rawValue))
            try insert.bind(Self.checksum(entry.term, kind, content)).run(blob: content)
            bytes += content.count
        }
    }

    /// The next entry to apply, which counts as applied from now on.
    func takeNext(through index: LogIndex) -> RaftEntry? {
        guard let entry = unapplied.first, entry.index <= index else { return nil }
        unapplied.removeFirst()
        state.applied = entry.position
        if case .members(let members) = entry.content { state.members = RaftMembersRecord(members, since: entry.index) }
        return entry
    }

    /// Returns at least one entry even if it exceeds `bytesMax`, unless `first` is not in the log.
    func read(_ first: LogIndex, through last: LogIndex, bytesMax: Int) throws(DatabaseError) -> [RaftEntry] {
        guard first > state.base.index else { return [] }
        try saveEntries()

        var next = first
        var size = 0
        var isDamaged = false
        let entries: [RaftEntry] = try select.bind(first.rawValue).bind(last.rawValue).prefix { row in
            guard let entry = Self.entry(row), entry.index == next else {
                isDamaged = true
                return nil
            }
            next = next.next
            size += entry.size
            return entry.index == first || size <= bytesMax ? entry : nil
        }
        guard !isDamaged else { throw Self.damaged(next) }
        return entries
    }

    /// The total size of the entries in the table from `first` on.
    func bytes(from first: LogIndex) throws(DatabaseError) -> Int {
        try measure.bind(first.rawValue).bind(Self.end.rawValue).first { $0.int(0) } ?? 0
    }

    /// Deletes applied entries up to `index`, or the oldest of them if there are many.
    func drop(through index: LogIndex) throws(DatabaseError) {
        let end = min(index, state.applied.index, LogIndex(rawValue: state.base.index.rawValue + Self.dropsMax))
        guard end > state.base.index else { return }
        if let first = unsaved.first?.index, first <= end {
            if state.base.index.next < first { try remove(.zero, through: first.previous) }
            let count = Int(end.rawValue - first.rawValue) + 1
            state.base = unsaved[count - 1].position
            return unsaved.removeFirst(count)
        }
        guard let term = try selectTerm.bind(end.rawValue).first({ $0.uint(0) }) else { throw Self.damaged(end) }
        try remove(.zero, through: end)
        state.base = LogPosition(index: end, term: Term(rawValue: term))
    }

    /// Deletes all entries, also those that are not applied.
    func clear() throws(DatabaseError) {
        if !isEmpty { try remove(.zero, through: Self.end) }
        unapplied = []
        unsaved = []
        state.base = state.applied
        isEmpty = true
    }

    private func remove(_ first: LogIndex, through last: LogIndex) throws(DatabaseError) {
        bytes -= try measure.bind(first.rawValue).bind(last.rawValue).first { $0.int(0) } ?? 0
        try delete.bind(first.rawValue).bind(last.rawValue).run()
    }

    /// Returns nil if the row is damaged (job rule: checksums).
    private static func entry(_ row: borrowing DatabaseRow) -> RaftEntry? {
        let term = Term(rawValue: row.uint(1))
        let bytes = row.blob(4)
        guard let kind = RaftContent.Kind(rawValue: UInt8(truncatingIfNeeded: row.int(2))),
            checksum(term, kind, bytes) == row.uint(3), let content = try? RaftContent(kind, reading: bytes)
        else { return nil }
        return RaftEntry(index: LogIndex(rawValue: row.uint(0)), term: term, content)
    }

    private static func checksum(_ term: Term, _ kind: RaftContent.Kind, _ bytes: [UInt8]) -> UInt64 {
        XXH3.hash(bytes.span, seed: 0) ^ (term.rawValue << 8 | UInt64(kind.rawValue))
    }

    private static func damaged(_ index: LogIndex) -> DatabaseError {
        DatabaseError(.corrupt, "entry \(index) of the log can't be read")
    }
}
