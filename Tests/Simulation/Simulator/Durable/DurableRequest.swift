import Cluster
import Reactor

/// A client's request about one key of a durable database. A retry is the same value.
struct DurableRequest {
    enum Action: Equatable {
        /// As `GET`, which removes an expired key.
        case read
        /// As `EXISTS`, which leaves an expired key in place.
        case peek
        /// Makes the request's id the key's value. A deadline of zero means none.
        case put(bytes: Int, deadline: WallTime)
        case expire(deadline: WallTime)
        case delete
    }

    /// Above zero.
    let id: UInt64
    let key: Int
    let action: Action
    let issuedAt: WallTime

    /// Even keys are strings. Odd keys are lists that are long enough to be logged as edits.
    static let keys = 0..<12

    var isWrite: Bool { action != .read && action != .peek }
}

/// The reply to a request. A write also pushes it onto the *history*, a list in the same database.
struct DurableReply: Equatable {
    let id: UInt64
    /// The length of the history before the request ran. A clean read comes before the writes that are not stored yet.
    var position: Int
    /// The key's value before the request ran, or zero if it was absent.
    let found: UInt64
    /// By the primary's clock.
    let ranAt: WallTime

    var bytes: [UInt8] { [id, UInt64(position), found, ranAt.milliseconds].flatMap(\.littleEndianBytes) }
}

extension DurableReply {
    init(_ bytes: [UInt8]) {
        let words = (0..<4).map { UInt64(littleEndian: Array(bytes[($0 * 8)...])) }
        self.init(id: words[0], position: Int(words[1]), found: words[2], ranAt: WallTime(milliseconds: words[3]))
    }
}
