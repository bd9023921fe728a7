import Reactor

/// Bounds for the numbers in a job file. No sound file comes near them, and no sum of numbers within them overflows. A
/// number beyond them is damage.
enum StoredNumber {
    /// Counts, ranks, tokens and entry numbers.
    static var counts: Range<Int> { 0..<1 << 58 }
    /// Milliseconds, up to the year 10889.
    static var times: Range<Int> { 0..<1 << 48 }

    static func checked(rank: UInt64?) throws(DatabaseError) -> UInt64? {
        guard rank ?? 0 < counts.upperBound else { throw impossible(in: "an index") }
        return rank
    }

    static func impossible(in place: String) -> DatabaseError {
        DatabaseError(.corrupt, "\(place) has an impossible number")
    }
}

extension DatabaseRow {
    func hasCount(_ column: Int32) -> Bool { StoredNumber.counts.contains(int(column)) }

    func hasTime(_ column: Int32) -> Bool { StoredNumber.times.contains(int(column)) }

    /// A size is a running sum that only guides retention, so it may be negative.
    func hasSize(_ column: Int32) -> Bool { int(column).magnitude < StoredNumber.times.upperBound }
}

extension Database {
    /// The first column of each row of `select` that fails the test.
    func ids(of select: String, failing isSound: (borrowing DatabaseRow) -> Bool) throws(DatabaseError) -> [UInt64] {
        var ids: [UInt64] = []
        let _: [Void] = try prepare(select).all { if !isSound($0) { ids.append($0.uint(0)) } }
        return ids
    }
}
