import Cluster
import Raft

/// A journal record of a change to a `RaftStore`. The journal is replayed at startup.
enum RaftRecord {
    /// The store begins with this.
    case machine(RaftMachine, RaftHardState)
    case write(RaftWrite)
    case apply(LogIndex)
    case compact(LogIndex)

    var bytes: [UInt8] {
        var writer = WireWriter(capacity: 64)
        writer.append { writer in
            switch self {
            case .machine(let machine, let hardState):
                writer.append(UInt8(0))
                writer.append(hardState)
                writer.append(raw: machine.bytes)
            case .write(let write):
                writer.append(UInt8(1))
                writer.append(write)
            case .apply(let index):
                writer.append(UInt8(2))
                writer.append(index.rawValue)
            case .compact(let index):
                writer.append(UInt8(3))
                writer.append(index.rawValue)
            }
        }
        return writer.bytes
    }
}

extension RaftStore {
    /// Nil: the journal is empty. `applied`: the machine after each entry that a write applies.
    init?(replaying journal: [UInt8], applied: inout [RaftMachine]) {
        guard !journal.isEmpty else { return nil }
        self.init()
        do {
            for record in try Self.records(of: journal) { try replay(record, &applied) }
        } catch {
            preconditionFailure("a journal that \(error)")
        }
    }

    private static func records(of journal: [UInt8]) throws(WireError) -> [[UInt8]] {
        var records: [[UInt8]] = []
        var reader = WireReader(journal.span)
        while reader.remaining > 0 {
            let length = Int(try reader.number(UInt32.self))
            records.append(try reader.raw(length))
        }
        return records
    }

    private mutating func replay(_ record: [UInt8], _ applied: inout [RaftMachine]) throws(WireError) {
        var reader = WireReader(record.span)
        switch try reader.number(UInt8.self) {
        case 0:
            let hardState = try reader.hardState()
            self = RaftStore(try RaftMachine(reading: &reader), hardState: hardState)
        case 1: applied += perform(try reader.write())
        case 2: _ = apply(through: LogIndex(rawValue: try reader.number()))
        case 3: compact(through: LogIndex(rawValue: try reader.number()))
        default: throw .invalid
        }
    }
}

extension WireWriter {
    mutating func append(_ entry: RaftEntry) {
        append(entry.position)
        append(entry.content.kind.rawValue)
        append { $0.append(raw: entry.content.bytes) }
    }

    fileprivate mutating func append(_ hardState: RaftHardState) {
        append(hardState.term.rawValue)
        append(hardState.vote != nil)
        if let vote = hardState.vote { append(vote) }
    }

    fileprivate mutating func append(_ write: RaftWrite) {
        append(write.number)
        append(write.committed.rawValue)
        append(write.isForMachineAlone)
        append(write.hardState != nil)
        if let hardState = write.hardState { append(hardState) }
        append(UInt32(write.entries.count))
        for entry in write.entries { append(entry) }
    }
}

extension WireReader {
    fileprivate mutating func hardState() throws(WireError) -> RaftHardState {
        let term = Term(rawValue: try number())
        return RaftHardState(term: term, vote: try flag() ? try raftMember() : nil)
    }

    fileprivate mutating func write() throws(WireError) -> RaftWrite {
        let number: UInt64 = try number()
        var write = RaftWrite(number: number, committed: LogIndex(rawValue: try self.number()))
        write.isForMachineAlone = try flag()
        if try flag() { write.hardState = try hardState() }
        for _ in 0..<(try self.number(UInt32.self)) {
            let position = try logPosition()
            let kind: RaftContent.Kind = try word()
            let length = Int(try self.number(UInt32.self))
            write.entries.append(
                RaftEntry(index: position.index, term: position.term, try RaftContent(kind, reading: try raw(length))))
        }
        return write
    }
}
