package import Reactor

/// Errors of one class at one route.
package struct ErrorGroup: Hashable, Sendable {
    /// The class.
    package let kind: String
    /// Empty: it is not known.
    package let route: String
    package var count: UInt64
    package var first: WallTime
    package var last: WallTime
    /// The message of the last one.
    package var example: String

    package static func isNewer(_ left: ErrorGroup, _ right: ErrorGroup) -> Bool {
        (right.last, left.kind, left.route) < (left.last, right.kind, right.route)
    }

    mutating func add(_ other: ErrorGroup) {
        count &+= other.count
        first = min(first, other.first)
        if other.last > last {
            last = other.last
            example = other.example
        }
    }
}

/// The kinds of errors that were reported lately. The one seen longest ago makes room for a new one.
package struct ErrorGroups: Sendable {
    private struct Key: Hashable {
        let kind: String
        let route: String
    }

    package static let groupsMax = 200
    private var groups: [Key: ErrorGroup] = [:]

    package init() {}

    package mutating func add(_ group: ErrorGroup) {
        let key = Key(kind: group.kind, route: group.route)
        if groups[key]?.add(group) != nil { return }
        if groups.count == Self.groupsMax, let oldest = groups.values.max(by: ErrorGroup.isNewer) {
            guard ErrorGroup.isNewer(group, oldest) else { return }
            groups[Key(kind: oldest.kind, route: oldest.route)] = nil
        }
        groups[key] = group
    }

    /// The newest first.
    package var all: [ErrorGroup] { groups.values.sorted(by: ErrorGroup.isNewer) }
}
