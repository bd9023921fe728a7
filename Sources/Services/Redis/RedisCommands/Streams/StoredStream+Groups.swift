import Reactor
import Structures

/// A consumer group's place in its stream.
struct ConsumerGroup {
    let name: [UInt8]
    var lastID: StreamID
    /// How many entries ever added lie at or before `lastID`. Nil if deletions have made that unknown.
    var entriesRead: Int64?

    /// The start of this group's elements in a section, or of those of one consumer.
    func prefix(_ section: StoredStream.Section, consumer: [UInt8]? = nil) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(64 + name.count + (consumer?.count ?? 0))
        bytes.append(section.rawValue)
        bytes.append(bigEndian: UInt32(name.count))
        bytes += name
        guard let consumer else { return bytes }
        bytes.append(bigEndian: UInt32(consumer.count))
        bytes += consumer
        return bytes
    }

    /// Where the rest of an element starts, behind its section and the group's name.
    fileprivate var offset: Int { 5 + name.count }
}

/// An entry that was delivered to a consumer and not acknowledged yet.
struct PendingEntry {
    let id: StreamID
    var consumer: [UInt8]
    /// Milliseconds since 1970.
    var deliveredAt: UInt64
    var deliveries: UInt64

    /// Never negative, though the clock of a new primary may be behind.
    func idleTime(now: UInt64) -> Int64 { Int64(clamping: now - min(now, deliveredAt)) }

    /// About the bytes that one takes in the stream.
    static func byteCount(group: Int, consumer: Int) -> Int { 2 * (group + consumer) + 72 }
}

extension StoredStream {
    /// Sorted by name.
    var groups: [ConsumerGroup] {
        range([Section.groups.rawValue]).map(group(at:)).sorted { $0.name.lexicographicallyPrecedes($1.name) }
    }

    func group(named name: [UInt8]) -> ConsumerGroup? {
        find(ConsumerGroup(name: name, lastID: .zero).prefix(.groups)).map(group(at:))
    }

    private func group(at position: Int) -> ConsumerGroup {
        elements.withElement(at: position) { element in
            let name = Self.name(in: element, at: 1)
            let read = Int64(bitPattern: element.bigEndian(UInt64.self, at: 5 + name.count + StreamID.byteCount))
            return ConsumerGroup(
                name: name, lastID: StreamID(in: element, at: 5 + name.count), entriesRead: read == -1 ? nil : read)
        }
    }

    mutating func save(_ group: ConsumerGroup) {
        put(group.prefix(.groups)) { bytes in
            bytes.append(id: group.lastID)
            bytes.append(bigEndian: group.entriesRead ?? -1)
        }
    }

    mutating func remove(_ group: ConsumerGroup) {
        for section in [Section.owned, .pending, .consumers, .groups] { elements.remove(range(group.prefix(section))) }
    }

    /// Stores the element that starts with `prefix`, in place of any other that does.
    private mutating func put(_ prefix: [UInt8], rest: (inout [UInt8]) -> Void) {
        var bytes = prefix
        rest(&bytes)
        if let position = find(prefix) {
            elements.replace(at: position, with: bytes.span)
        } else {
            elements.insert(bytes.span, at: position(of: prefix))
        }
    }

    private mutating func removeElement(_ prefix: [UInt8], _ id: StreamID) {
        if let position = find(prefix, id) { elements.remove(position..<position + 1) }
    }

    private static func name(in element: Span<UInt8>, at offset: Int) -> [UInt8] {
        let length = Int(element.bigEndian(UInt32.self, at: offset))
        return [UInt8](span: element.extracting(droppingFirst: offset + 4).extracting(first: length))
    }
}

// MARK: - Consumers

extension StoredStream {
    /// Sorted by name. `seenAt` is in milliseconds since 1970.
    func consumers(of group: ConsumerGroup) -> [(name: [UInt8], seenAt: UInt64)] {
        var consumers: [(name: [UInt8], seenAt: UInt64)] = []
        elements.forEach(in: range(group.prefix(.consumers))) { element in
            let name = Self.name(in: element, at: group.offset)
            consumers.append((name, element.bigEndian(UInt64.self, at: group.offset + 4 + name.count)))
            return true
        }
        return consumers.sorted { $0.name.lexicographicallyPrecedes($1.name) }
    }

    func has(_ consumer: [UInt8], in group: ConsumerGroup) -> Bool {
        find(group.prefix(.consumers, consumer: consumer)) != nil
    }

    /// Creates the consumer if need be.
    mutating func noteSeen(_ consumer: [UInt8], in group: ConsumerGroup, now: UInt64) {
        put(group.prefix(.consumers, consumer: consumer)) { $0.append(bigEndian: now) }
    }

    /// Returns the number of its pending entries, which go with it.
    mutating func remove(_ consumer: [UInt8], from group: ConsumerGroup) -> Int {
        let ids = pending(of: group, consumer: consumer).map(ownedID(at:))
        elements.remove(pending(of: group, consumer: consumer))
        let prefix = group.prefix(.pending)
        for id in ids { removeElement(prefix, id) }
        elements.remove(range(group.prefix(.consumers, consumer: consumer)))
        return ids.count
    }
}

// MARK: - Pending entries

extension StoredStream {
    /// Positions for `pendingEntry(at:of:)`, in the order of the ids.
    func pending(
        of group: ConsumerGroup, consumer: [UInt8]? = nil, from start: StreamID = .zero, through end: StreamID = .max
    ) -> Range<Int> {
        range(group.prefix(consumer == nil ? .pending : .owned, consumer: consumer), from: start, through: end)
    }

    func pendingEntry(_ id: StreamID, of group: ConsumerGroup) -> PendingEntry? {
        find(group.prefix(.pending), id).map { readPending(at: $0, group) }
    }

    /// Nil only if the stream is malformed.
    func pendingEntry(at position: Int, of group: ConsumerGroup) -> PendingEntry? {
        let isIndex = elements.withElement(at: position) { $0.bigEndian(UInt8.self, at: 0) == Section.owned.rawValue }
        return isIndex ? pendingEntry(ownedID(at: position), of: group) : readPending(at: position, group)
    }

    private func readPending(at position: Int, _ group: ConsumerGroup) -> PendingEntry {
        elements.withElement(at: position) { element in
            PendingEntry(
                id: StreamID(in: element, at: group.offset),
                consumer: [UInt8](span: element.extracting(droppingFirst: group.offset + 32)),
                deliveredAt: element.bigEndian(UInt64.self, at: group.offset + 16),
                deliveries: element.bigEndian(UInt64.self, at: group.offset + 24))
        }
    }

    private func ownedID(at position: Int) -> StreamID {
        elements.withElement(at: position) { StreamID(in: $0, at: max(0, $0.count - StreamID.byteCount)) }
    }

    /// Takes the entry from any consumer that had it.
    mutating func save(_ entry: PendingEntry, in group: ConsumerGroup) {
        let owner = pendingEntry(entry.id, of: group)?.consumer
        put(Self.join(group.prefix(.pending), entry.id)) { bytes in
            bytes.append(bigEndian: entry.deliveredAt)
            bytes.append(bigEndian: entry.deliveries)
            bytes += entry.consumer
        }
        guard owner != entry.consumer else { return }
        if let owner { removeElement(group.prefix(.owned, consumer: owner), entry.id) }
        put(Self.join(group.prefix(.owned, consumer: entry.consumer), entry.id)) { _ in }
    }

    mutating func remove(_ entry: PendingEntry, from group: ConsumerGroup) {
        removeElement(group.prefix(.owned, consumer: entry.consumer), entry.id)
        removeElement(group.prefix(.pending), entry.id)
    }
}

/// Works out how far a group has read from a stream's counters, by Redis' rules. XDEL can make that impossible.
struct StreamProgress {
    private let header: StoredStream.Header
    private let firstID: StreamID
    private let length: Int64
    private let added: Int64

    init(_ stream: StoredStream) {
        header = stream.header
        firstID = stream.firstID
        length = Int64(stream.entries.count)
        added = Int64(clamping: header.entriesAdded)
    }

    /// Moves a group on to the next entry.
    func advance(_ group: inout ConsumerGroup, to id: StreamID) {
        if let read = group.entriesRead, !isBehindStart(group), !hasGap(from: id) {
            group.entriesRead = read &+ 1
        } else if added > 0 {
            group.entriesRead = entriesAdded(through: id)
        }
        group.lastID = id
    }

    /// The number of entries that the group has yet to read.
    func lag(of group: ConsumerGroup) -> Int64? {
        guard added > 0, length > 0 else { return 0 }
        if isBehindStart(group) { return length }
        if let read = group.entriesRead, !hasGap(from: group.lastID) { return added &- read }
        return entriesAdded(through: group.lastID).map { added &- $0 }
    }

    /// The entries after the group's last one may have been trimmed, so its count is void.
    private func isBehindStart(_ group: ConsumerGroup) -> Bool { group.lastID < firstID && !hasGap }

    private var hasGap: Bool { header.maxDeletedID != .zero && header.maxDeletedID >= firstID }

    private func hasGap(from id: StreamID) -> Bool { length > 0 && hasGap && id <= header.maxDeletedID }

    private func entriesAdded(through id: StreamID) -> Int64? {
        if added == 0 || id == header.lastID || (length == 0 && id < header.lastID) { return added }
        guard id < header.lastID, !hasGap, id <= firstID else { return nil }
        return added - length + (id == firstID ? 1 : 0)
    }
}
