package import Cluster

/// A condition that the current entry must meet for a change to happen.
package enum CacheCondition: Sendable {
    case always
    case ifAbsent
    case ifPresent
    /// `If-Match`: the entry must exist and have one of these versions.
    case ifVersion([Version])
    /// `If-None-Match`: the entry must be absent, or have none of these versions.
    case ifNotVersion([Version])

    /// Whether the condition is met. `current` is the entry's version, or nil if the key has no fresh entry.
    func holds(for current: Version?) -> Bool {
        switch self {
        case .always: true
        case .ifAbsent: current == nil
        case .ifPresent: current != nil
        case .ifVersion(let versions): current.map(versions.contains) ?? false
        case .ifNotVersion(let versions): current.map { !versions.contains($0) } ?? true
        }
    }
}

package enum ConditionOutcome: Equatable, Sendable {
    case holds
    /// The condition is not met. `current` is the entry's version, or nil if the entry is absent.
    case fails(current: Version?)
}

package enum PutOutcome: Equatable, Sendable {
    case created
    case replaced
    /// The condition failed. `current` is the entry's version, or nil if it is absent.
    case failed(current: Version?)
}

package enum RemoveOutcome: Equatable, Sendable {
    case removed
    case absent
    /// The condition failed. `current` is the entry's version, or nil if it is absent.
    case failed(current: Version?)
}

/// The reason why the table refused an operation. A refused operation changes nothing.
package enum CacheError: Error, Equatable, Sendable {
    /// The kernel refused address space for the arena, perhaps because of `ulimit -v` or `vm.overcommit_memory` = 2.
    case noAddressSpace(bytes: Int)
    /// The entry by itself is larger than the cache's whole memory budget.
    case tooLarge
    /// The cache is full, and eviction is either turned off or cannot free enough memory right now.
    case full
    /// Never-evicted entries have reached their limit, and this database has many of them.
    case crowded(by: DatabaseID)
    /// The log of a durable database is short of disk space.
    case diskShort
    /// The value to be incremented is not the decimal text of a 64-bit integer.
    case notAnInteger
    case overflow
    /// The key holds a value of another type.
    case wrongKind
    /// Another key has this key's `sharedHash`, by which copies know it. Only a name that was chosen for it has one.
    case hashTaken
}
