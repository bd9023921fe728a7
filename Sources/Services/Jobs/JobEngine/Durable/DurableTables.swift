import Cluster
import Reactor

/// The logs of durable databases: the tables of version 4, which a file gets with its first claim.
final class DurableTables {
    private let database: Database
    private let selectRow: Statement
    private let saveRow: Statement
    private let insertChunk: Statement
    private let selectChunks: Statement
    private let selectChunkBefore: Statement
    private let selectLengths: Statement
    private let deleteChunks: Statement

    /// Caches the rows that were read or written. After a rollback, create a new `DurableTables`.
    private(set) var rows: [UInt8: Row] = [:]

    /// The durable databases whose rows in the table are out of date.
    private var unsaved: Set<UInt8> = []
    /// Chunks that belong to no database, and that no log lacks.
    private var strayIDs: Set<UInt64> = []

    struct Row {
        var state = DurableLogState()
        /// The number of stored chunks, so that a salvage can tell whether any is missing.
        var chunks = 0

        fileprivate var isPossible: Bool {
            state.start <= state.sealed && state.sealed <= state.last && state.last < numberMax
                && state.epoch < StoredNumber.counts.upperBound && StoredNumber.counts.contains(chunks)
                && StoredNumber.times.contains(state.size.keys) && StoredNumber.times.contains(state.size.bytes)
        }
    }

    /// A row of `chunks`, without its bytes.
    private struct ChunkCheck {
        let id: UInt64
        /// The checksum covers the id.
        let hasChecksum: Bool

        init(_ row: borrowing DatabaseRow, bytes: [UInt8]) {
            id = row.uint(0)
            hasChecksum = row.uint(2) == checksum(id, row.uint(1), bytes)
        }

        var database: UInt8 { UInt8(clamping: id >> 53) }

        func fits(_ row: Row?) -> Bool {
            guard let state = row?.state, id & numberMax <= state.last else { return false }
            // Chunks before the start only wait to be trimmed.
            return id & numberMax < state.start ? state.hasGarbage : hasChecksum
        }
    }

    /// A page ends with the chunk that reaches this size.
    private static let pageBytes = 512 << 10
    /// One append deletes at most this much of each lane.
    private static let trimMax = (chunks: 256, bytes: 2 << 20)
    private static let numberMax: UInt64 = 1 << 52 - 1
    /// See `removeStrays`.
    private static let mayHaveStrays: ClosedRange<UInt8> = 0...7

    init(_ database: Database) throws(DatabaseError) {
        self.database = database
        selectRow = try database.prepare(
            "SELECT epoch, last, start, sealed, keys, bytes, garbage, chunks FROM groups WHERE id = ?")
        saveRow = try database.prepare("INSERT OR REPLACE INTO groups VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)")
        insertChunk = try database.prepare("INSERT INTO chunks VALUES (?, ?, ?, ?)")
        let range = "FROM chunks WHERE id BETWEEN ? AND ?"
        let select = "SELECT id, epoch, checksum, bytes FROM chunks"
        selectChunks = try database.prepare("\(select) WHERE id >= ? ORDER BY id")
        selectChunkBefore = try database.prepare("\(select) WHERE id < ? ORDER BY id DESC LIMIT 1")
        selectLengths = try database.prepare("SELECT id, length(bytes) \(range) ORDER BY id LIMIT ?")
        deleteChunks = try database.prepare("DELETE \(range)")
    }

    /// Returns nil if the call is refused.
    func perform(_ call: DurableLogCall, at time: WallTime) throws(DatabaseError) -> DurableLogAnswer? {
        var row = try row(of: call.database) ?? Row()
        guard row.isPossible else { throw Self.damaged(call.database) }
        switch call.request {
        case .claim:
            try removeStrays(of: call.database)
            // Epochs follow the clock, so that a restored log never reuses one.
            row.state.epoch = max(row.state.epoch + 1, time.milliseconds)
            try save(row, of: call.database)
        case .append(let append):
            guard append.epoch == row.state.epoch, (append.seals ?? 0) <= append.number else { return nil }
            guard append.number != row.state.last else { break }
            guard append.number == row.state.last + 1 else { return nil }
            try store(append, in: call.database, &row)
        case .check: guard call.request.passes(in: row.state) else { return nil }
        case .page(let epoch, let lane, let from):
            guard epoch == row.state.epoch else { return nil }
            let last = lane == .base ? row.state.sealed : row.state.last
            return DurableLogAnswer(row.state, chunks: try page(of: call.database, lane, from: from, through: last))
        case .figures: break
        }
        return DurableLogAnswer(row.state)
    }

    /// An old salvage may have left rows whose damaged ids fall among those of databases 0 to 7, which had no
    /// logs then. They go before a log begins.
    private func removeStrays(of databaseNumber: UInt8) throws(DatabaseError) {
        guard Self.mayHaveStrays.contains(databaseNumber), try row(of: databaseNumber) == nil else { return }
        try deleteAllChunks(of: databaseNumber)
    }

    private func deleteAllChunks(of databaseNumber: UInt8) throws(DatabaseError) {
        try deleteChunks.bind(Self.id(databaseNumber, .base, 0)).bind(Self.id(databaseNumber, .tail, .max)).run()
    }

    private func store(_ append: DurableAppend, in databaseNumber: UInt8, _ row: inout Row) throws(DatabaseError) {
        for (lane, bytes) in [(DurableLane.base, append.base), (.tail, append.tail)] where !bytes.isEmpty {
            let id = Self.id(databaseNumber, lane, append.number)
            try insertChunk.bind(id).bind(append.epoch).bind(Self.checksum(id, append.epoch, bytes)).run(blob: bytes)
            row.chunks += 1
        }

        row.state.last = append.number
        row.state.size = append.size
        if let start = append.seals, start > 0 {
            row.state.start = start
            row.state.sealed = append.number
            row.state.hasGarbage = true
        }

        if row.state.hasGarbage {
            let count =
                try trim(databaseNumber, .base, before: row.state.start)
                + trim(databaseNumber, .tail, before: row.state.start)
            row.chunks -= count
            row.state.hasGarbage = count > 0
        }
        rows[databaseNumber] = row
        unsaved.insert(databaseNumber)
    }

    /// Roughly the pages that all logs take.
    func storedBytes() throws(DatabaseError) -> Int {
        let sum = "SELECT coalesce(sum(length(bytes) * 9 / 8 + 64), 0) FROM chunks"
        return try database.prepare(sum).first { $0.int(0) } ?? 0
    }

    /// Call it before a commit, and before reading the table `groups`.
    func saveRows() throws(DatabaseError) {
        while let databaseNumber = unsaved.popFirst() {
            if let row = rows[databaseNumber] { try save(row, of: databaseNumber) }
        }
    }

    /// Returns how many chunks it has deleted.
    private func trim(_ databaseNumber: UInt8, _ lane: DurableLane, before start: UInt64) throws(DatabaseError) -> Int {
        let first = Self.id(databaseNumber, lane, 0)
        var bytes = 0
        let ids = try selectLengths.bind(first).bind(first + start - 1).bind(Self.trimMax.chunks).prefix { row in
            defer { bytes += row.int(1) }
            return bytes < Self.trimMax.bytes ? row.uint(0) : nil
        }
        if let last = ids.last { try deleteChunks.bind(first).bind(last).run() }
        return ids.count
    }

    /// A damaged id can end a range early or send a search astray, and gaps in a log are legal. So a page also checks
    /// the row before it and the row after it.
    private func page(
        of databaseNumber: UInt8, _ lane: DurableLane, from first: UInt64, through last: UInt64
    ) throws(DatabaseError) -> [DurableChunk] {
        let firstID = Self.id(databaseNumber, lane, first)
        let lastID = Self.id(databaseNumber, lane, last)
        var checks = try selectChunkBefore.bind(firstID).all { ChunkCheck($0, bytes: $0.blob(3)) }
        var isInOrder = checks.allSatisfy { Int(truncatingIfNeeded: $0.id) < firstID }
        var nextID = firstID
        var bytes = 0
        var count = 0
        let chunks = try selectChunks.bind(firstID).prefix { row -> DurableChunk? in
            let id = row.uint(0)
            let chunk = DurableChunk(number: id & Self.numberMax, epoch: row.uint(1), bytes: row.blob(3))
            checks.append(ChunkCheck(row, bytes: chunk.bytes))
            isInOrder = isInOrder && id >= nextID
            guard id <= lastID, bytes < Self.pageBytes, count < DurableLogAnswer.chunksMax else { return nil }
            nextID = id + 1
            bytes += chunk.bytes.count
            count += 1
            return chunk
        }

        guard isInOrder else { throw Self.damaged(databaseNumber) }
        for check in checks where !check.fits(try row(of: check.database)) {
            // An old salvage of job tables 6 may have left a row of no database. Only the counts tell whether a log
            // lacks it.
            if strayIDs.contains(check.id) { continue }
            guard rows[check.database] == nil, try damagedDatabases().isEmpty else {
                throw Self.damaged(databaseNumber)
            }
            strayIDs.insert(check.id)
        }
        return chunks
    }

    static func damaged(_ databaseNumber: UInt8) -> DatabaseError {
        DatabaseError(.corrupt, "the log of database \(databaseNumber) fails its checksum")
    }

    private func row(of databaseNumber: UInt8) throws(DatabaseError) -> Row? {
        if let row = rows[databaseNumber] { return row }
        rows[databaseNumber] = try selectRow.bind(Int(databaseNumber)).first {
            var state = DurableLogState()
            state.epoch = $0.uint(0)
            state.last = $0.uint(1)
            state.start = $0.uint(2)
            state.sealed = $0.uint(3)
            state.size = DurableSize(keys: $0.int(4), bytes: $0.int(5))
            state.hasGarbage = $0.int(6) != 0
            return Row(state: state, chunks: $0.int(7))
        }
        return rows[databaseNumber]
    }

    private func save(_ row: Row, of databaseNumber: UInt8) throws(DatabaseError) {
        let state = row.state
        try saveRow.bind(Int(databaseNumber)).bind(state.epoch).bind(state.last).bind(state.start).bind(state.sealed)
            .bind(state.size.keys).bind(state.size.bytes).bind(state.hasGarbage ? 1 : 0).bind(row.chunks).run()
        rows[databaseNumber] = row
    }

    private static func id(_ databaseNumber: UInt8, _ lane: DurableLane, _ number: UInt64) -> UInt64 {
        UInt64(databaseNumber) << 53 | UInt64(lane.rawValue) << 52 | min(number, numberMax)
    }

    private static func checksum(_ id: UInt64, _ epoch: UInt64, _ bytes: [UInt8]) -> UInt64 {
        XXH3.hash(bytes.span, seed: id ^ epoch)
    }
}

// MARK: - Restore and salvage

extension DurableTables {
    /// Fences off the primaries from before the restore. Returns the number of keys, or nil if no durable database was
    /// ever claimed.
    func restore(at time: WallTime) throws(DatabaseError) -> Int? {
        try database.prepare("UPDATE groups SET epoch = max(epoch + 1, ?)").bind(time).run()
        rows = [:]
        return try database.prepare("SELECT sum(keys) FROM groups").first { $0.isNull(0) ? nil : $0.int(0) } ?? nil
    }

    /// Returns the number of keys in each database, by the database number that clients use.
    func keyCounts() throws(DatabaseError) -> [UInt8: Int] {
        var counts: [UInt8: Int] = [:]
        for databaseNumber in DatabaseID.allDurable.map(\.shown.value) {
            counts[databaseNumber] = try row(of: databaseNumber)?.state.size.keys
        }
        return counts
    }

    /// Returns the durable databases that lack their row, or have a missing or damaged chunk. Replaying the rest of
    /// such a log would produce contents that never existed.
    func damagedDatabases() throws(DatabaseError) -> [UInt8] {
        let databaseNumbers = DatabaseID.allDurable.map(\.shown.value)
        for databaseNumber in databaseNumbers { _ = try row(of: databaseNumber) }
        var damaged: Set<UInt8> = []
        var counts: [UInt8: Int] = [:]
        let _: [Void] = try selectChunks.bind(Int.min).all { row in
            let check = ChunkCheck(row, bytes: row.blob(3))
            if Self.mayHaveStrays.contains(check.database), rows[check.database] == nil, !check.hasChecksum { return }
            counts[check.database, default: 0] += 1
            if !check.fits(rows[check.database]) { damaged.insert(check.database) }
        }
        return databaseNumbers.filter { databaseNumber in
            let row = rows[databaseNumber] ?? Row()
            return damaged.contains(databaseNumber) || !row.isPossible
                || counts[databaseNumber, default: 0] != row.chunks
        }
    }

    /// Also deletes rows whose damaged ids belong to no database.
    func empty(_ databaseNumbers: [UInt8]) throws(DatabaseError) {
        let known = DatabaseID.allDurable.map { "\($0.shown)" }.joined(separator: ", ")
        try database.execute(
            "DELETE FROM chunks WHERE id >> 53 NOT IN (\(known)); DELETE FROM groups WHERE id NOT IN (\(known));")
        for databaseNumber in Self.mayHaveStrays { try removeStrays(of: databaseNumber) }
        for databaseNumber in databaseNumbers {
            try deleteAllChunks(of: databaseNumber)
            try save(Row(), of: databaseNumber)
        }
    }
}
