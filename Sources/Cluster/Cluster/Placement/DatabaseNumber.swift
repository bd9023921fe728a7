/// The number by which a Redis client names a database: 0 to 15 are durable, and 16 to 22 are caches. A default Redis
/// has no database above 15, so no application lands in a cache by accident.
/// It differs from the `DatabaseID` that the keys are stored under.
package struct DatabaseNumber: Hashable, Sendable, CustomStringConvertible {
    package static let count = 23
    package static var zero: DatabaseNumber { DatabaseNumber(unchecked: 0) }
    /// In the order of `index`.
    package static var all: [DatabaseNumber] { (0..<UInt8(count)).map(DatabaseNumber.init(unchecked:)) }

    /// The distance from a cache's old number to its new one.
    static let cacheOffset: UInt8 = 15

    package let value: UInt8

    init(unchecked value: UInt8) { self.value = value }

    package init?(exactly number: Int64) {
        guard number >= 0, number < Self.count else { return nil }
        value = UInt8(number)
    }

    package var index: Int { Int(value) }

    /// Whether it is one of 1 to 7, whose keys are in the caches until they have moved (durable rule: second move).
    package var isOld: Bool { (1...7).contains(value) }

    /// Whether it is one of 16 to 22.
    package var isCache: Bool { value > Self.cacheOffset }

    package var database: DatabaseID { DatabaseID(selectedBy: self) }

    package var description: String { "\(value)" }
}
