package import Reactor

/// The operator's choice for the move of databases 1 to 7 (durable rule: second move).
///
/// `tribe upgrade finish` only proposes a plan, because two finishes may race and the registry keeps the last write.
/// The mover fixes one with its first append to the log of database 1.
package struct MovePlan: Equatable, Sendable {
    /// The databases that stay caches. Their durable counterparts begin empty.
    package var caches = CacheSet()
    /// Those of `caches` that are emptied. Only the previous release makes such a plan.
    package var emptied = CacheSet()
    /// The databases that had keys at the finish.
    package var filled = CacheSet()
    /// Zero in a proposal. No entry from before the move is newer.
    package var fixedAt = WallTime.zero

    package init() {}

    package var isFixed: Bool { fixedAt != .zero }

    /// Whether the move is sure to leave this cache's keys alone.
    package func spares(_ cache: DatabaseID) -> Bool { isFixed && caches.contains(cache) && !emptied.contains(cache) }
}

extension MovePlan {
    /// A JSON array of the three sets and `fixedAt`, for the registry and the log.
    package var json: [UInt8] { Array("[\(numbers.map(String.init).joined(separator: ","))]".utf8) }

    package init?(json: [UInt8]) {
        self.init(numbers: String(decoding: json, as: UTF8.self).split { "[,]".contains($0) }.map { UInt64($0) })
    }

    var numbers: [UInt64] { [caches, emptied, filled].map { UInt64($0.bits) } + [fixedAt.milliseconds] }

    init?(numbers: [UInt64?]) {
        let sets = numbers.prefix(3).compactMap { $0.flatMap(UInt8.init(exactly:)) }.map(CacheSet.init(bits:))
        guard numbers.count == 4, sets.count == 3, let time = numbers[3] else { return nil }
        caches = sets[0]
        emptied = sets[1]
        filled = sets[2]
        fixedAt = WallTime(milliseconds: time)
    }
}

/// Some of `DatabaseID.caches`.
package struct CacheSet: Equatable, Sendable {
    /// Bit N stands for the cache whose old number is N.
    package let bits: UInt8

    package init(bits: UInt8) { self.bits = bits & ~1 }

    package init(_ caches: [DatabaseID] = []) { self.init(bits: caches.reduce(0) { $0 | 1 << $1.number }) }

    /// Ignores numbers outside 1 to 7.
    package init(oldNumbers: [Int]) { self.init(DatabaseID.caches.filter { oldNumbers.contains($0.index) }) }

    package var members: [DatabaseID] { DatabaseID.caches.filter(contains) }

    package var isEmpty: Bool { bits == 0 }

    package func contains(_ database: DatabaseID) -> Bool { bits & 1 << database.number != 0 }
}
