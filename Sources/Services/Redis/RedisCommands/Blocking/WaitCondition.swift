import CacheEngine
import Reactor

/// The change that a blocked client needs before another try is worthwhile. Nodes send it as a tag and its value.
enum WaitCondition: Sendable {
    /// A list has items.
    case items
    /// A sorted set has members.
    case members
    case entries(after: StreamID)
    case undelivered(group: [UInt8])

    var encoded: [UInt8] {
        switch self {
        case .items: [0]
        case .members: [1]
        case .entries(let id): StoredStream.join([2], id)
        case .undelivered(let group): [3] + group
        }
    }

    init?(decoding bytes: [UInt8]) {
        switch bytes.first {
        case 0: self = .items
        case 1: self = .members
        case 2: self = .entries(after: StreamID(in: bytes.span, at: 1))
        case 3: self = .undelivered(group: Array(bytes.dropFirst()))
        default: return nil
        }
    }

    /// As in Redis, a key of another type leaves its clients blocked, except those of a group.
    func availableCount(at key: Span<UInt8>, in keys: any Keyspace) -> Int {
        // Unlike a read, this never drops an expired entry, which would be a change that nobody replicates.
        let kind = keys.facts(of: key)?.kind
        switch self {
        case .items: return kind == .list ? (try? keys.read(ListValue.self, key, isCounted: false))?.count ?? 0 : 0
        case .members:
            return kind == .sortedSet ? (try? keys.read(SortedSetValue.self, key, isCounted: false))?.count ?? 0 : 0
        case .entries(let id):
            guard kind == .stream, let stream = try? keys.stream(key, isCounted: false) else { return 0 }
            return stream.entries(after: id).isEmpty ? 0 : .max
        case .undelivered(let name):
            // If the group is gone, all its consumers wake up to get the error.
            guard kind == .stream, let stream = try? keys.stream(key, isCounted: false),
                let group = stream.group(named: name)
            else { return .max }
            return stream.entries(after: group.lastID).count
        }
    }
}
