import Cluster
import Reactor

/// The fields of `ClientSession` that every command reads. The connection stores them, to save following a reference.
///
/// Invariant: it is never changed, only replaced. Whatever changes these parts of a session calls `updateMode`.
struct SessionMode {
    /// Whether commands may take the fast path: no transaction is open, and the connection is in no special mode.
    let isPlain: Bool
    let isPlainApartFromTransaction: Bool
    let version: RESPVersion
    let database: DatabaseID

    init(of session: ClientSession, awaitsMove: Bool = false) {
        isPlainApartFromTransaction =
            !awaitsMove && !session.isConfinedToSubscriptions && !session.isMonitor && session.replyMode == .on
            && session.databaseError == nil
        isPlain = isPlainApartFromTransaction && session.transaction == nil
        version = session.version
        database = session.database
    }
}
