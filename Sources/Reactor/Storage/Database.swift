import CPageSums
import CSQLite

/// A SQLite database: one connection, for one thread at a time. Its calls block, so it is not for loops.
///
/// The file is locked for as long as it is open: Debian's SQLite 3.40 can damage a database whose write-ahead log is
/// reset while another connection writes (fixed in 3.51.3), and an operator's shell would be such a connection.
@safe
package final class Database: @unchecked Sendable {
    // Only one thread uses it at a time, and passes it on with the work.

    private var connection: OpaquePointer?
    /// Where SQLite puts the length of the write-ahead log, in pages, after each transaction.
    private let walPages: UnsafeMutablePointer<Int32>
    package let pageBytes: Int
    /// The offset from which `seal` goes on.
    private var sealedBytes: Int64 = 0

    package struct Settings: Sendable {
        /// The size of the page cache.
        package var cacheBytes = 4 << 20
        /// The maximum size of the database. If nil, only the disk limits it.
        package var bytesMax: Int?
        /// Whether a page with one flipped bit is read as it was. Otherwise it counts as damage, as any other change.
        package var mendsFlippedBits = false

        package init() {}
    }

    private static let configured = (tribe_count_no_memory(), tribe_register_page_sums())

    /// Opens or creates the file. A nil `path` creates an in-memory database.
    package init(_ path: String?, _ settings: Settings = Settings()) throws(DatabaseError) {
        _ = Self.configured
        unsafe walPages = .allocate(capacity: 1)
        unsafe walPages.initialize(to: 0)
        pageBytes = TRIBE_PAGE_BYTES
        let flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE
        let layer = settings.mendsFlippedBits ? TRIBE_VFS_MENDING : TRIBE_VFS_CHECKING
        let code = unsafe sqlite3_open_v2(path ?? ":memory:", &connection, flags, layer)
        guard code == SQLITE_OK else {
            throw unsafe DatabaseError(code: code, "open \(path ?? "a database in memory")", of: connection)
        }
        try execute("PRAGMA page_size = \(pageBytes); PRAGMA locking_mode = EXCLUSIVE;")
        // In a file that has this layout, asking for it would be a write.
        if path != nil, try fileBytes == 0 { try requestLayout() }
        try execute(
            """
            PRAGMA journal_mode = \(path == nil ? "MEMORY" : "WAL");
            PRAGMA synchronous = FULL;
            PRAGMA wal_autocheckpoint = 0;
            PRAGMA secure_delete = OFF;
            PRAGMA cell_size_check = ON;
            PRAGMA temp_store = MEMORY;
            """)
        _ = unsafe tribe_keep_log_on_close(connection)
        _ = unsafe tribe_keep_query_plans(connection)
        _ = unsafe sqlite3_wal_hook(
            connection,
            { context, _, _, pages in
                unsafe context!.assumingMemoryBound(to: Int32.self).pointee = pages
                return SQLITE_OK
            }, walPages)
        try adopt(settings)
    }

    /// Asks for a file that can shrink, and has room for checksums. Only a new file or a compact copy can comply.
    private func requestLayout() throws(DatabaseError) {
        var reserve = Int32(TRIBE_PAGE_SUM_BYTES)
        try check(unsafe sqlite3_file_control(connection, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserve), "reserve")
        try execute("PRAGMA auto_vacuum = INCREMENTAL;")
    }

    deinit {
        close()
        unsafe walPages.deallocate()
    }

    /// Closes the file, leaving its write-ahead log for the next open to read. Release all statements first.
    package func close() {
        unsafe sqlite3_close_v2(connection)
        unsafe connection = nil
    }

    package func adopt(_ settings: Settings) throws(DatabaseError) {
        try execute("PRAGMA cache_size = -\(max(settings.cacheBytes >> 10, 64));")
        let pagesMax = settings.bytesMax.map { max($0 / pageBytes, 1) } ?? 0xFFFF_FFFE
        try execute("PRAGMA max_page_count = \(pagesMax);")
    }

    /// Runs statements and discards their results.
    package func execute(_ text: String) throws(DatabaseError) {
        try check(unsafe sqlite3_exec(connection, text, nil, nil, nil), text)
    }

    /// Prepares a statement for repeated use.
    package func prepare(_ text: String) throws(DatabaseError) -> Statement {
        var statement: OpaquePointer?
        let code = unsafe sqlite3_prepare_v3(
            connection, text, -1, UInt32(SQLITE_PREPARE_PERSISTENT), &statement, nil)
        try check(code, text)
        return unsafe Statement(statement!, of: self)
    }

    /// Copies the write-ahead log into the database, so that the log starts over.
    ///
    /// - Parameter emptiesWAL: truncate the log file instead of leaving it to be overwritten.
    package func checkpointWAL(emptiesWAL: Bool = false) throws(DatabaseError) {
        let mode = emptiesWAL ? SQLITE_CHECKPOINT_TRUNCATE : SQLITE_CHECKPOINT_PASSIVE
        try check(unsafe sqlite3_wal_checkpoint_v2(connection, nil, mode, nil, nil), "checkpoint")
        unsafe walPages.pointee = 0
    }

    /// False for files of earlier releases, which only `writeCompactCopy` makes smaller.
    package var canShrink: Bool {
        get throws(DatabaseError) { try number(of: "auto_vacuum") != 0 }
    }

    /// Removes free pages. The file gets shorter with the next checkpoint.
    package func shrink(pages: Int) throws(DatabaseError) { try execute("PRAGMA incremental_vacuum(\(pages));") }

    /// Writes a copy without free pages, which can shrink and be sealed, into an empty file.
    package func writeCompactCopy(to path: String) throws(DatabaseError) {
        try requestLayout()
        try prepare("VACUUM INTO ?").bind(path).run()
    }

    /// The size of the write-ahead log after the last transaction.
    package var walBytes: Int { unsafe Int(walPages.pointee) * pageBytes }

    /// The size that the database has after a checkpoint.
    package var fileBytes: Int {
        get throws(DatabaseError) { try number(of: "page_count") * pageBytes }
    }

    /// `fileBytes` minus the free pages.
    package var usedBytes: Int {
        get throws(DatabaseError) { try fileBytes - number(of: "freelist_count") * pageBytes }
    }

    /// Reads raw bytes from the database file, which only a checkpoint changes.
    package func readFile(at offset: Int, _ count: Int) throws(DatabaseError) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        try check(unsafe tribe_read_file(connection, &bytes, Int32(count), Int64(offset)), "read the file")
        return bytes
    }

    /// Reads every page, and throws if one is damaged or an index disagrees with its table.
    package func verify() throws(DatabaseError) {
        let verdict = try prepare("PRAGMA integrity_check(1)").first { $0.text(0) } ?? ""
        guard verdict == "ok" else { throw DatabaseError(.corrupt, verdict) }
    }

    /// A transaction has begun and has not been committed or rolled back.
    package var isInTransaction: Bool { unsafe sqlite3_get_autocommit(connection) == 0 }

    /// Returns the integer value of a pragma.
    package func number(of pragma: String) throws(DatabaseError) -> Int {
        try prepare("PRAGMA \(pragma)").first { $0.int(0) } ?? 0
    }

    func check(_ code: Int32, _ operation: @autoclosure () -> String) throws(DatabaseError) {
        guard code == SQLITE_OK else { throw makeError(code, operation()) }
    }

    func makeError(_ code: Int32, _ operation: String) -> DatabaseError {
        unsafe DatabaseError(code: code, operation, of: connection)
    }
}

// MARK: - Checksums of pages

extension Database {
    /// False in memory, and for files of earlier releases, whose pages have no room for a checksum.
    package var canSeal: Bool { unsafe tribe_can_seal(connection) }

    /// Whether every page has a checksum. Reading a page that fails it throws `corrupt`.
    package var isSealed: Bool { unsafe tribe_is_sealed(connection) }

    /// Gives the next pages checksums. From the first call on, a write by any other program leaves the file damaged.
    package func seal(bytes: Int) throws(DatabaseError) {
        let code = unsafe tribe_seal(connection, &sealedBytes, Int64(bytes))
        guard code == SQLITE_OK else { throw unsafe DatabaseError(code: code, "add checksums", of: nil) }
    }

    /// Checks whole pages that `readFile` has returned from `offset` on, except for the free ones.
    package func verifyPages(_ bytes: [UInt8], at offset: Int, except free: FreePages) throws(DatabaseError) {
        guard canSeal else { return }
        for start in stride(from: 0, through: bytes.count - pageBytes, by: pageBytes)
        where !free.hasPage(at: offset + start) {
            let page = bytes[start..<start + pageBytes]
            let isSound = unsafe page.withUnsafeBufferPointer {
                unsafe tribe_page_is_sound($0.baseAddress, Int64(offset + start), isSealed)
            }
            guard isSound else {
                throw DatabaseError(.corrupt, "page \((offset + start) / pageBytes + 1) fails its checksum")
            }
        }
    }
}
