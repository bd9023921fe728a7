/// A move of keys from the cache into durable databases, which happens once in the life of an upgraded cluster.
package enum DatabaseMove: UInt8, CaseIterable, Sendable {
    /// Redis' keys leave the HTTP cache (durable rule: first move).
    case zero = 0
    /// Databases 1 to 7 leave the caches, which keep only their numbers from 16 on (durable rule: second move).
    case oneToSeven = 1

    /// The keys of each go to its `DatabaseID.durable`.
    package var sources: [DatabaseID] {
        switch self {
        case .zero: [.httpCache]
        case .oneToSeven: DatabaseID.caches
        }
    }

    /// The name of its file in the data directory, and part of its key in the registry.
    package var name: String {
        switch self {
        case .zero: "zero"
        case .oneToSeven: "seven"
        }
    }
}
