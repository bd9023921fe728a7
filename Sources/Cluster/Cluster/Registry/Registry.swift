package import Reactor

/// The configuration that operators change at run time: a small map replicated to every node, without a leader or a
/// quorum.
///
/// Each change gets a higher version than the one that it replaces, and the highest version of a key wins. So both
/// sides of a split accept changes, and converge when it heals. A plain clock would not work: a node that restarts with
/// an earlier time could change nothing until its clock caught up.
///
/// Limits apply only to local changes. Records from other nodes are always accepted, because nodes that refused each
/// other's values would never converge.
package struct Registry: Sendable {
    /// All records, including tombstones, sorted by key bytes.
    private var records: [RegistryRecord] = []
    private var bytes = 0
    private var values = 0

    package init() {}

    /// Why a change was not made.
    package enum Refusal: Error, Hashable, Sendable {
        case keyLength(max: Int)
        case valueLength(max: Int)
        /// The author's name or the reason is too long.
        case textLength(max: Int)
        /// The expiry time has already passed.
        case ended
        /// There is no room for another key or for a longer value.
        case full
    }

    /// Sets a key on behalf of `author`, or deletes it if `value` is nil.
    package mutating func change(
        _ key: String, to value: [UInt8]?, by author: String, reason: String = "", until: WallTime? = nil,
        at node: NodeID,
        now: WallTime
    ) throws(Refusal) -> RegistryRecord {
        let index = records.registryIndex(of: key)
        let replaced = index < records.count && records[index].key == key ? records[index] : nil
        let time = max(now.hybrid, (replaced?.version.time ?? 0) + 1)
        let record = RegistryRecord(
            key: key, value: value, version: RegistryVersion(time: time, node: node), author: author, reason: reason,
            until: value == nil ? nil : until)
        try check(record, replacing: replaced, now: now)
        put(record, at: index)
        return record
    }

    private func check(_ record: RegistryRecord, replacing old: RegistryRecord?, now: WallTime) throws(Refusal) {
        guard (1...RegistryLimits.keyBytes).contains(record.key.utf8.count) else {
            throw .keyLength(max: RegistryLimits.keyBytes)
        }
        guard max(record.author.utf8.count, record.reason.utf8.count) <= RegistryLimits.textBytes else {
            throw .textLength(max: RegistryLimits.textBytes)
        }
        guard let value = record.value else { return }
        guard value.count <= RegistryLimits.valueBytes else { throw .valueLength(max: RegistryLimits.valueBytes) }
        guard !record.hasEnded(at: now) else { throw .ended }
        let isNew = old?.value == nil
        guard !isNew || values < RegistryLimits.keys, bytes - (old?.size ?? 0) + record.size <= RegistryLimits.bytes
        else { throw .full }
    }

    /// Merges records from another node or from disk. Returns those that were new.
    package mutating func merge(_ others: [RegistryRecord], now: WallTime) -> [RegistryRecord] {
        var delta: [(record: RegistryRecord, removesValue: Bool)] = []
        for var record in others {
            if record.hasEnded(at: now) { record.value = nil }
            guard !Self.isForgotten(record, now: now) else { continue }
            let known = self[record.key]
            if let known, known.version >= record.version { continue }
            put(record, at: records.registryIndex(of: record.key))
            delta.append((record, known?.value != nil))
        }
        if delta.contains(where: { $0.record.isOldTombstone(at: now) }) { dropOldTombstones(now: now) }
        // A peer offers a dropped tombstone again at each comparison.
        return delta.filter { $0.removesValue || self[$0.record.key] != nil }.map(\.record)
    }

    /// Removes expired values and drops old tombstones. Returns true if a value was removed.
    package mutating func removeExpired(now: WallTime) -> Bool {
        let before = values
        for index in records.indices where records[index].value != nil && records[index].hasEnded(at: now) {
            var record = records[index]
            record.value = nil
            put(record, at: index)
        }
        dropOldTombstones(now: now)
        return values != before
    }

    /// Old tombstones of operators' settings stay, or a node that returns after months would bring the values back.
    private static func isForgotten(_ record: RegistryRecord, now: WallTime) -> Bool {
        record.isOldTombstone(at: now) && record.key.hasPrefix(ChangeLog.statePrefix)
    }

    /// Keeps the newest old tombstones that fit `RegistryLimits.oldTombstoneBytes`. Every node chooses the same.
    private mutating func dropOldTombstones(now: WallTime) {
        var room = RegistryLimits.oldTombstoneBytes
        var dropped: Set<String> = []
        let old = records.filter { $0.isOldTombstone(at: now) }
        for record in old.sorted(by: { ($0.endedAt, $0.key) > ($1.endedAt, $1.key) }) {
            let isForgotten = Self.isForgotten(record, now: now)
            if !isForgotten { room -= record.size }
            guard isForgotten || room < 0 else { continue }
            dropped.insert(record.key)
            bytes -= record.size
        }
        if !dropped.isEmpty { records.removeAll { dropped.contains($0.key) } }
    }

    private mutating func put(_ record: RegistryRecord, at index: Int) {
        if index < records.count, records[index].key == record.key {
            let old = records[index]
            bytes -= old.size
            values -= old.value == nil ? 0 : 1
            records[index] = record
        } else {
            records.insert(record, at: index)
        }
        bytes += record.size
        values += record.value == nil ? 0 : 1
    }

    // MARK: Reading

    package subscript(key: String) -> RegistryRecord? {
        let index = records.registryIndex(of: key)
        return index < records.count && records[index].key == key ? records[index] : nil
    }

    package var view: RegistryView { RegistryView(records.filter { $0.value != nil }) }

    /// All records, including tombstones, sorted by key.
    package var all: [RegistryRecord] { records }

    /// When the next value expires, or nil if none does.
    package var nextEnd: WallTime? { records.lazy.filter { $0.value != nil }.compactMap(\.until).min() }
}
