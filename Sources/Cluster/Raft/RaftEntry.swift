package import Cluster

/// One entry of the log.
package struct RaftEntry: Hashable, Sendable {
    package let index: LogIndex
    package let term: Term
    package let content: RaftContent

    package init(index: LogIndex, term: Term, _ content: RaftContent) {
        self.index = index
        self.term = term
        self.content = content
    }

    package var position: LogPosition { LogPosition(index: index, term: term) }

    /// The size that counts against limits: the content plus the overhead of a row in the store.
    package var size: Int {
        if case .command(let bytes) = content { Self.overhead + bytes.count } else { 4 * Self.overhead }
    }

    private static let overhead = 32
}

package enum RaftContent: Hashable, Sendable {
    /// The first entry of each leader: once it is committed, so is all before it (Raft §5.4.2, §8).
    case none
    /// For the machine. The core doesn't look inside.
    case command([UInt8])
    /// All members of the group, from this entry on.
    case members(RaftMembers)

    /// How it is written, on disks and on the wire. A number is for ever.
    package enum Kind: UInt8, Sendable {
        case none = 0
        case command = 1
        case members = 2
    }

    package var kind: Kind {
        switch self {
        case .none: .none
        case .command: .command
        case .members: .members
        }
    }

    /// Without the kind.
    package var bytes: [UInt8] {
        switch self {
        case .none: return []
        case .command(let bytes): return bytes
        case .members(let members):
            var writer = WireWriter()
            writer.append(members)
            return writer.bytes
        }
    }

    package init(_ kind: Kind, reading bytes: [UInt8]) throws(WireError) {
        switch kind {
        case .none:
            guard bytes.isEmpty else { throw .trailing }
            self = .none
        case .command: self = .command(bytes)
        case .members:
            var reader = WireReader(bytes.span)
            self = .members(try reader.raftMembers())
            try reader.finish()
        }
    }
}
