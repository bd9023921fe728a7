package import Cluster
package import Raft
import Reactor

/// A group member's state on disk: a naive twin of the production tables.
package struct RaftStore: Hashable, Sendable {
    package private(set) var hardState = RaftHardState()
    /// The last entry that is no longer kept.
    package private(set) var base = LogPosition.zero
    package private(set) var entries: [RaftEntry] = []
    package private(set) var machine = RaftMachine(members: .none)

    /// Creates the store of a joining member.
    package init() {}

    /// Creates a store with this machine and no entries.
    package init(_ machine: RaftMachine, hardState: RaftHardState = RaftHardState()) {
        (self.machine, base, self.hardState) = (machine, machine.last, hardState)
    }

    package var last: LogPosition { entries.last?.position ?? base }

    /// One transaction. Returns the machine after each entry that was applied in it.
    package mutating func perform(_ write: RaftWrite) -> [RaftMachine] {
        if let hardState = write.hardState { self.hardState = hardState }
        if let first = write.entries.first {
            entries.removeAll { $0.index >= first.index }
            precondition(first.index == last.index.next, "a gap: \(first.position) after \(last)")
            entries += write.entries
        }
        let applied = apply(through: write.committed)
        if write.isForMachineAlone { compact(through: write.committed) }
        return applied
    }

    package mutating func apply(through index: LogIndex) -> [RaftMachine] {
        let first = machine.last.index.next
        guard index >= first, let start = entries.firstIndex(where: { $0.index == first }) else { return [] }
        return entries[start...].prefix { $0.index <= index }.map { entry in
            machine.apply(entry)
            return machine
        }
    }

    /// Deletes applied entries.
    package mutating func compact(through index: LogIndex) {
        let end = min(index, machine.last.index)
        guard let last = entries.last(where: { $0.index <= end }) else { return }
        base = last.position
        entries.removeAll { $0.index <= end }
    }

    /// For a leader's `RaftFetch`.
    package func read(_ fetch: RaftFetch) -> [RaftEntry] {
        var (read, bytes): ([RaftEntry], Int) = ([], 0)
        for entry in entries where entry.index >= fetch.first && entry.index <= fetch.last {
            bytes += entry.size
            guard read.isEmpty || bytes <= fetch.bytesMax else { break }
            read.append(entry)
        }
        return read
    }

    /// The state that Raft loads at startup.
    package var stored: RaftInitialState {
        var terms: [LogPosition] = []
        var members = [machine.members]
        for entry in entries {
            if terms.last?.term != entry.term { terms.append(entry.position) }
            if entry.index > machine.last.index, case .members(let changed) = entry.content {
                members.append(RaftMembersRecord(changed, since: entry.index))
            }
        }
        return RaftInitialState(
            hardState: hardState, log: LogOutline(base: base, terms: terms, lastIndex: last.index),
            applied: machine.last.index, members: members)
    }
}

/// A machine that only remembers, in one number, all that it was told: two that were told the same have the same one.
package struct RaftMachine: Hashable, Sendable {
    package private(set) var last = LogPosition.zero
    package private(set) var digest: UInt64 = 0
    package private(set) var members: RaftMembersRecord

    package init(members: RaftMembers) { self.members = RaftMembersRecord(members, since: .zero) }

    package mutating func apply(_ entry: RaftEntry) {
        precondition(entry.index == last.index.next, "a gap: \(entry.position) after \(last)")
        var writer = WireWriter(capacity: 64)
        writer.append(entry)
        digest = XXH3.hash(writer.bytes.span, seed: digest)
        last = entry.position
        if case .members(let members) = entry.content { self.members = RaftMembersRecord(members, since: entry.index) }
    }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 64)
        writer.append(last)
        writer.append(digest)
        writer.append(members.since.rawValue)
        writer.append(members.members)
        return writer.bytes
    }

    package init(reading reader: inout WireReader) throws(WireError) {
        last = try reader.logPosition()
        digest = try reader.number()
        let since = LogIndex(rawValue: try reader.number())
        members = RaftMembersRecord(try reader.raftMembers(), since: since)
    }
}
