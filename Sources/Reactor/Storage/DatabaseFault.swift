import CSQLite
import Glibc

/// A call of SQLite that failed: what was tried, and why it could not be done.
package struct DatabaseFault: Error, Hashable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        /// The disk, or the size that the database may have, is used up. The transaction must be undone.
        case full
        /// The file is damaged, or is no database.
        case corrupt
        /// The disk failed, or refuses. What was written last may not be on it.
        case disk
        /// Another process has the file open.
        case busy
        /// It holds something that only a later release can read.
        case tooNew
        /// A mistake in a statement, or no memory.
        case other
    }

    package let kind: Kind
    package let description: String

    package init(_ kind: Kind, _ description: String) { (self.kind, self.description) = (kind, description) }

    /// - Parameter code: an extended result code.
    init(code: Int32, _ operation: String, of connection: OpaquePointer?) {
        kind =
            switch code & 0xFF {
            case SQLITE_FULL: .full
            case SQLITE_CORRUPT, SQLITE_NOTADB: .corrupt
            case SQLITE_IOERR, SQLITE_CANTOPEN, SQLITE_READONLY, SQLITE_PERM: .disk
            case SQLITE_BUSY, SQLITE_LOCKED: .busy
            default: .other
            }
        let reason = unsafe String(cString: connection != nil ? sqlite3_errmsg(connection) : sqlite3_errstr(code))
        let system = unsafe connection != nil ? sqlite3_system_errno(connection) : 0
        let cause = system == 0 || kind == .other ? "" : ", " + (unsafe String(cString: strerror(system)))
        description = "\(operation): \(reason) (SQLite \(code)\(cause))"
    }
}
