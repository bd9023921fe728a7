import CSQLite
import Glibc

/// A failed SQLite call: the operation and the reason.
package struct DatabaseError: Error, Hashable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        /// The disk is full, or the database has reached its size limit. The transaction must be rolled back.
        case full
        /// The file is damaged, or is not a database.
        case corrupt
        /// An I/O or permission error. The latest writes may not be on disk.
        case disk
        /// Another process has the file open.
        case busy
        /// The file holds data that only a later release can read.
        case tooNew
        case noMemory
        /// A mistake in a statement, or a broken constraint.
        case other
    }

    package let kind: Kind
    package let description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }

    /// - Parameter code: an extended result code.
    init(code: Int32, _ operation: String, of connection: OpaquePointer?) {
        kind =
            switch code & 0xFF {
            case SQLITE_FULL: .full
            case SQLITE_CORRUPT, SQLITE_NOTADB: .corrupt
            case SQLITE_IOERR, SQLITE_CANTOPEN, SQLITE_READONLY, SQLITE_PERM: .disk
            case SQLITE_BUSY, SQLITE_LOCKED: .busy
            case SQLITE_NOMEM: .noMemory
            default: .other
            }
        let reason = unsafe String(cString: connection != nil ? sqlite3_errmsg(connection) : sqlite3_errstr(code))
        let system = unsafe connection != nil ? sqlite3_system_errno(connection) : 0
        let cause = system == 0 || kind == .other ? "" : ", " + (unsafe String(cString: strerror(system)))
        description = "\(operation): \(reason) (SQLite \(code)\(cause))"
    }
}
