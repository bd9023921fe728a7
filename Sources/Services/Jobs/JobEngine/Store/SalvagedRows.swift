import Reactor

/// Copies the rows that SQLite can still read in a damaged table, whose first column is `key`.
struct SalvagedRows {
    private let upward: Statement
    private let downward: Statement
    private let insert: Statement

    /// How often a range of rows with damage at both ends is halved, in search of sound pages in between.
    private static let splitsMax = 12
    /// Other tables show whether these lack rows. SQLite's check would also blame them for their indexes.
    private static let countedElsewhere = ["jobs", "steps"]

    init(_ table: String, key: String, from old: Database, to new: Database) throws(DatabaseError) {
        let select = "SELECT * FROM \(table) WHERE \(key) BETWEEN ? AND ? ORDER BY \(key)"
        upward = try old.prepare(select)
        downward = try old.prepare(select + " DESC")
        insert = try Self.insert(into: table, of: new, like: upward)
    }

    /// Returns whether every row was copied. The first pass needs neither an index nor the name of a column.
    static func copy(_ table: String, key: String, from old: Database, to new: Database) throws(DatabaseError) -> Bool {
        do throws(DatabaseError) {
            let select = try old.prepare("SELECT * FROM \(table) NOT INDEXED")
            var last = 0
            if let count = try scan(select, into: try insert(into: table, of: new, like: select), reached: &last) {
                let copied = try new.prepare("SELECT count(*) FROM \(table)").first { $0.int(0) }
                // A page that counts too few cells hides rows without an error.
                let check = { try? old.prepare("PRAGMA quick_check(\(table))").first { $0.text(0) } }
                return copied == count && (countedElsewhere.contains(table) || check() == "ok")
            }
            try SalvagedRows(table, key: key, from: old, to: new).copy(.min)
        } catch {
            // The table's definition is damaged.
            guard error.kind == .other else { throw error }
        }
        return false
    }

    /// Reads from both ends up to the damage, then does the same with each half of what is left.
    func copy(_ low: Int, _ high: Int = .max, splits: Int = splitsMax) throws(DatabaseError) {
        var left = low
        var right = high
        guard try Self.scan(upward.bind(low).bind(high), into: insert, reached: &left) == nil,
            try Self.scan(downward.bind(low).bind(high), into: insert, reached: &right) == nil, left < right, splits > 0
        else { return }
        let middle = left >> 1 + right >> 1
        try copy(left, middle, splits: splits - 1)
        try copy(middle + 1, right, splits: splits - 1)
    }

    private static func insert(into table: String, of new: Database, like select: Statement) throws(DatabaseError)
        -> Statement
    {
        // A table of an older version lacks the last columns.
        let missing = max(0, try new.prepare("SELECT * FROM \(table)").columnCount - select.columnCount)
        let values = Array(repeating: "?", count: select.columnCount) + Array(repeating: "NULL", count: missing)
        return try new.prepare("INSERT OR REPLACE INTO \(table) VALUES (\(values.joined(separator: ", ")))")
    }

    /// Returns the number of rows that it has read, or nil if it ran into damage.
    private static func scan(_ select: Statement, into insert: Statement, reached key: inout Int) throws(DatabaseError)
        -> Int?
    {
        var failure: DatabaseError?
        var rows: [Void]?
        do throws(DatabaseError) {
            rows = try select.prefix { row in
                key = row.int(0)
                do throws(DatabaseError) {
                    try insert.bind(row: row).run()
                } catch {
                    // A row that breaks a constraint is damaged, and left out.
                    if error.kind != .other { failure = error }
                }
                return failure == nil ? () : nil
            }
        } catch {
            if error.kind == .noMemory { throw error }
        }
        if let failure { throw failure }
        return rows?.count
    }
}
