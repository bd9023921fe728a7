package import Cluster
package import Raft

/// A message between the copies of one job partition. All messages for a peer from one loop turn travel in one
/// `JobMessage` (job rule: batching):
///
///     copies  (partition 2 | kind 1 | fields) …
package enum CopyMessage: Hashable, Sendable {
    case raft(RaftMessage)
    /// The answer to a leader from a node that has no file of this log.
    case noCopy(logID: UInt64)
    case part(SnapshotPart)
    case ack(transfer: UInt64, SnapshotAck)
    /// The ack for a part that had been stored before. It names the part, because the first ack may arrive too.
    case repeated(transfer: UInt64, offset: UInt64)
    /// A leader asks for a checksum.
    case probe(StateProbe)
    case checksum(StateChecksum)
    /// The leader reports that this checksum differs from that of most voters.
    case differs(StateChecksum)

    /// The approximate size in bytes.
    package var size: Int {
        switch self {
        case .raft(let message): message.size
        case .part(let part): 1_024 + part.bytes.count
        case .noCopy, .ack, .repeated, .probe, .checksum, .differs: 40
        }
    }

    /// Whether it belongs on the bulk link, where it holds up no heartbeat.
    package var isBulk: Bool {
        switch self {
        case .raft(let message):
            if case .appendEntries(let append) = message.body { !append.entries.isEmpty } else { false }
        case .part: true
        case .noCopy, .ack, .repeated, .probe, .checksum, .differs: false
        }
    }
}

/// A piece of a leader's file. The next one is sent when this one has its ack.
package struct SnapshotPart: Hashable, Sendable {
    package var logID: UInt64 = 0
    /// Identifies this attempt to send the file.
    package var transfer: UInt64 = 0
    /// The leader's term.
    package var term = Term.zero
    /// The last entry that is applied in the file, and the members at that point.
    package var last = LogPosition.zero
    package var members = RaftMembers.none
    package var offset: UInt64 = 0
    package var isLast = false
    package var bytes: [UInt8] = []

    package static let bytesMax = 256 << 10

    package init() {}

    /// Returns nil if the receiver wants the snapshot. `core` is nil if the receiver has no file.
    package func refusal(by own: RaftMember, _ core: RaftCore?) -> SnapshotAck? {
        if let core { return core.needs(snapshotAt: last) ? nil : .installed }
        // A member that has lost its file has lost its votes, and may come back only as a learner.
        return members.voters.contains(own) ? .declined : nil
    }

    /// The term and vote to store in the receiver's new file, so that it never votes twice in a term.
    package func hardState(from leader: RaftMember, _ core: RaftCore?) -> RaftHardState {
        if let core, core.hardState.term >= term { core.hardState } else { RaftHardState(term: term, vote: leader) }
    }
}

package enum SnapshotAck: UInt8, Sendable {
    case next = 0
    /// The receiver has everything that the snapshot has.
    case installed = 1
    case declined = 2
    /// The file fails its checks, so the sender's is damaged.
    case damaged = 3
}

extension CopyMessage {
    private enum Kind: UInt8 {
        case raft = 1
        case noCopy = 2
        // 3 is retired.
        case ack = 4
        case probe = 5
        case checksum = 6
        case differs = 7
        case sparsePart = 8
        case repeated = 9
    }

    package func write(_ partition: JobPartitionID, to writer: inout WireWriter) {
        writer.append(partition.rawValue)
        switch self {
        case .raft(let message):
            writer.append(Kind.raft.rawValue)
            writer.append(sized: { message.write(to: &$0) })
        case .noCopy(let logID):
            writer.append(Kind.noCopy.rawValue)
            writer.append(logID)
        case .part(let part):
            writer.append(Kind.sparsePart.rawValue)
            for number in [part.logID, part.transfer, part.term.rawValue, part.offset] { writer.append(number) }
            writer.append(part.last)
            writer.append(part.members)
            writer.append(part.isLast)
            writer.append(sparse: part.bytes)
        case .ack(let transfer, let ack):
            writer.append(Kind.ack.rawValue)
            writer.append(transfer)
            writer.append(ack.rawValue)
        case .repeated(let transfer, let offset):
            writer.append(Kind.repeated.rawValue)
            writer.append(transfer)
            writer.append(offset)
        case .probe(let probe):
            writer.append(Kind.probe.rawValue)
            writer.append(probe)
        case .checksum(let checksum), .differs(let checksum):
            writer.append((self == .checksum(checksum) ? Kind.checksum : .differs).rawValue)
            writer.append(checksum.probe)
            writer.append(checksum.value)
        }
    }

    package static func all(in bytes: Span<UInt8>) throws(WireError) -> [(JobPartitionID, CopyMessage)] {
        var reader = WireReader(bytes)
        var messages: [(JobPartitionID, CopyMessage)] = []
        while reader.remaining > 0 { messages.append((try reader.jobPartition(), try CopyMessage(reading: &reader))) }
        return messages
    }

    private init(reading reader: inout WireReader) throws(WireError) {
        let kind = try reader.word(Kind.self)
        switch kind {
        case .raft:
            let length = Int(try reader.number(UInt32.self))
            self = .raft(try RaftMessage(reading: try reader.span(length)))
        case .noCopy: self = .noCopy(logID: try reader.number())
        case .sparsePart:
            var part = SnapshotPart()
            part.logID = try reader.number()
            part.transfer = try reader.number()
            part.term = try reader.term()
            part.offset = try reader.number()
            part.last = try reader.logPosition()
            part.members = try reader.raftMembers()
            part.isLast = try reader.flag()
            let length = Int(try reader.number(UInt32.self))
            guard length <= SnapshotPart.bytesMax else { throw .tooLong }
            part.bytes = try reader.sparse(length)
            self = .part(part)
        case .ack: self = .ack(transfer: try reader.number(), try reader.word())
        case .repeated: self = .repeated(transfer: try reader.number(), offset: try reader.number())
        case .probe: self = .probe(try reader.stateProbe())
        case .checksum: self = .checksum(StateChecksum(try reader.stateProbe(), value: try reader.number()))
        case .differs: self = .differs(StateChecksum(try reader.stateProbe(), value: try reader.number()))
        }
    }
}

/// The unit in which a sparse part leaves out zeros:
///
///     sparse  length 4 | (has bytes 1 | the page, if it has bytes) …
private let sparsePageBytes = 4_096

extension WireWriter {
    fileprivate mutating func append(sparse bytes: [UInt8]) {
        append(UInt32(bytes.count))
        let zeros = [UInt8](repeating: 0, count: sparsePageBytes)
        for start in stride(from: 0, to: bytes.count, by: sparsePageBytes) {
            let page = Array(bytes[start..<min(start + sparsePageBytes, bytes.count)])
            let hasBytes = page != zeros
            append(hasBytes)
            if hasBytes { append(raw: page) }
        }
    }

    fileprivate mutating func append(_ probe: StateProbe) {
        append(probe.position)
        append(probe.first.rawValue)
    }
}

extension WireReader {
    fileprivate mutating func sparse(_ length: Int) throws(WireError) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(length)
        while bytes.count < length {
            let count = min(sparsePageBytes, length - bytes.count)
            if try flag() { bytes += try raw(count) } else { bytes += repeatElement(0, count: count) }
        }
        return bytes
    }

    fileprivate mutating func stateProbe() throws(WireError) -> StateProbe {
        StateProbe(position: try logPosition(), first: try jobID())
    }
}
