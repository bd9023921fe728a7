/// The number by which a Redis client names a database.
///
/// It differs from the `DatabaseID` that the keys are stored under, and what it means depends on the node.
/// `LiveSettings.database` says which database it selects, and `DatabaseID.shown` leads back.
package struct DatabaseNumber: Hashable, Sendable, CustomStringConvertible {
    package static let count = 16
    package static var zero: DatabaseNumber { DatabaseNumber(unchecked: 0) }
    /// In the order of `index`.
    package static var all: [DatabaseNumber] { (0..<UInt8(count)).map(DatabaseNumber.init(unchecked:)) }

    package let value: UInt8

    init(unchecked value: UInt8) { self.value = value }

    package init?(exactly number: Int64) {
        guard number >= 0, number < Self.count else { return nil }
        value = UInt8(number)
    }

    package var index: Int { Int(value) }

    package var description: String { "\(value)" }
}
