import CSQLite

/// A reusable prepared statement. Bind its parameters in order, then run it:
///
///     try insert.bind(id).bind(name).run()
///     let name = try select.bind(id).first { $0.text(0) }
@safe
package final class Statement {
    private let statement: OpaquePointer
    /// Keeps the database alive as long as the statement exists.
    private let database: Database
    private var bound: Int32 = 0

    init(_ statement: OpaquePointer, of database: Database) {
        unsafe self.statement = statement
        self.database = database
    }

    deinit { unsafe sqlite3_finalize(statement) }

    package var columnCount: Int { unsafe Int(sqlite3_column_count(statement)) }
}

// MARK: - Parameters

extension Statement {
    @discardableResult
    package func bind(_ value: Int) -> Statement {
        bound += 1
        return noted(unsafe sqlite3_bind_int64(statement, bound, Int64(value)))
    }

    /// Binds the bit pattern, which `uint` reads back. Values of 2^63 and above sort first in an index.
    @discardableResult
    package func bind(_ value: UInt64) -> Statement { bind(Int(truncatingIfNeeded: value)) }

    @discardableResult
    package func bind(_ value: String) -> Statement {
        bound += 1
        var value = value
        return noted(
            value.withUTF8 { text in
                // An empty buffer may have no address, which would bind NULL.
                guard let start = text.baseAddress else { return unsafe tribe_bind_text_copy(statement, bound, "", 0) }
                return unsafe start.withMemoryRebound(to: CChar.self, capacity: text.count) {
                    unsafe tribe_bind_text_copy(statement, bound, $0, Int32(text.count))
                }
            })
    }

    @discardableResult
    package func bind(_ value: [UInt8]) -> Statement {
        bound += 1
        guard !value.isEmpty else { return noted(unsafe sqlite3_bind_zeroblob(statement, bound, 0)) }
        return noted(
            unsafe value.withUnsafeBytes {
                unsafe tribe_bind_blob_copy(statement, bound, $0.baseAddress, Int32($0.count))
            })
    }

    @discardableResult
    package func bind(_ value: [UInt8]?) -> Statement { value.map { bind($0) } ?? bindNull() }

    @discardableResult
    package func bind(_ value: String?) -> Statement { value.map { bind($0) } ?? bindNull() }

    @discardableResult
    package func bind(_ value: UInt64?) -> Statement { value.map { bind($0) } ?? bindNull() }

    @discardableResult
    package func bindNull() -> Statement {
        bound += 1
        return noted(unsafe sqlite3_bind_null(statement, bound))
    }

    /// Binds all columns of another statement's row, unchanged.
    package func bind(row: borrowing DatabaseRow) -> Statement {
        for column in 0..<(unsafe sqlite3_column_count(row.statement)) {
            bound += 1
            _ = noted(unsafe sqlite3_bind_value(statement, bound, sqlite3_column_value(row.statement, column)))
        }
        return self
    }

    /// Binding fails only for an index that the statement lacks, or a value past SQLite's limit of a gigabyte.
    private func noted(_ code: Int32) -> Statement {
        precondition(code == SQLITE_OK, "parameter \(bound) of a statement: SQLite \(code)")
        return self
    }
}

// MARK: - Running

extension Statement {
    /// Runs a statement that returns no rows.
    package func run() throws(DatabaseError) {
        defer { reset() }
        _ = try step()
    }

    /// Binds `blob` as the last parameter without copying it, and runs the statement.
    package func run(blob: [UInt8]) throws(DatabaseError) {
        guard !blob.isEmpty else { return try bind(blob).run() }
        bound += 1
        let failure: DatabaseError? = unsafe blob.withUnsafeBytes { bytes in
            _ = noted(unsafe tribe_bind_blob_in_place(statement, bound, bytes.baseAddress, Int32(bytes.count)))
            let code = unsafe sqlite3_step(statement)
            let reason = code == SQLITE_DONE ? nil : makeError(code)
            unsafe sqlite3_reset(statement)
            unsafe sqlite3_bind_null(statement, bound)
            return reason
        }
        bound = 0
        if let failure { throw failure }
    }

    /// Maps the first row with `read`. Returns nil if there are no rows.
    package func first<Value>(_ read: (borrowing DatabaseRow) -> Value) throws(DatabaseError) -> Value? {
        defer { reset() }
        return try step() ? read(unsafe DatabaseRow(statement)) : nil
    }

    /// Maps every row with `read`.
    package func all<Value>(_ read: (borrowing DatabaseRow) -> Value) throws(DatabaseError) -> [Value] {
        try prefix { read($0) }
    }

    /// Maps rows with `read` until it returns nil.
    package func prefix<Value>(_ read: (borrowing DatabaseRow) -> Value?) throws(DatabaseError) -> [Value] {
        defer { reset() }
        var values: [Value] = []
        while try step(), let value = read(unsafe DatabaseRow(statement)) { values.append(value) }
        return values
    }

    private func step() throws(DatabaseError) -> Bool {
        let code = unsafe sqlite3_step(statement)
        guard code == SQLITE_ROW || code == SQLITE_DONE else { throw makeError(code) }
        return code == SQLITE_ROW
    }

    private func reset() {
        unsafe sqlite3_reset(statement)
        bound = 0
    }

    private func makeError(_ code: Int32) -> DatabaseError {
        database.makeError(code, unsafe String(cString: sqlite3_sql(statement)))
    }
}

/// A statement's current row. Columns are numbered from 0.
@safe
package struct DatabaseRow: ~Copyable {
    fileprivate let statement: OpaquePointer

    fileprivate init(_ statement: OpaquePointer) { unsafe self.statement = statement }

    package func int(_ column: Int32) -> Int { unsafe Int(sqlite3_column_int64(statement, column)) }

    package func uint(_ column: Int32) -> UInt64 { UInt64(bitPattern: unsafe sqlite3_column_int64(statement, column)) }

    package func isNull(_ column: Int32) -> Bool { unsafe sqlite3_column_type(statement, column) == SQLITE_NULL }

    package func blob(_ column: Int32) -> [UInt8] {
        let start = unsafe sqlite3_column_blob(statement, column)
        return unsafe [UInt8](UnsafeRawBufferPointer(start: start, count: byteCount(column)))
    }

    package func text(_ column: Int32) -> String {
        // `bind` stores only valid UTF-8. Corrupt text is repaired here.
        let start = unsafe sqlite3_column_blob(statement, column)
        return unsafe String(
            decoding: UnsafeRawBufferPointer(start: start, count: byteCount(column)), as: UTF8.self)
    }

    private func byteCount(_ column: Int32) -> Int { unsafe Int(sqlite3_column_bytes(statement, column)) }
}
