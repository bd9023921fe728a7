import Cluster
import Raft
import Reactor

@testable import JobEngine

/// Raft's messages, inside the `CopyMessage`s that carry them and on their own.
struct FuzzRaft: FuzzSubject {
    static let name = "raft"
    static let lengthMax = 512

    static let members = RaftMembers(voters: [member("a"), member("b")], learners: [member("c")])

    private static func member(_ name: String) -> RaftMember {
        RaftMember(id: NodeID(name)!, uid: NodeUID(high: 1, low: 2))
    }

    var seeds: [[UInt8]] {
        let (index, term) = (LogIndex(rawValue: 5), Term(rawValue: 2))
        let position = LogPosition(index: index, term: term)
        let entries = [RaftContent.none, .command([1, 2]), .members(Self.members)].enumerated().map {
            RaftEntry(index: LogIndex(rawValue: 6 + UInt64($0)), term: term, $1)
        }
        let bodies: [RaftMessage.Body] = [
            .requestVote(RequestVote(.vote, last: position)),
            .requestVoteResponse(RequestVoteResponse(isPreVote: true, isGranted: true)),
            .timeoutNow,
            .appendEntries(
                AppendEntries(number: 1, previous: position, entries: entries, committed: index, released: .zero)),
            .appendEntriesResponse(AppendEntriesResponse(number: 1, .accepted(index))),
            .appendEntriesResponse(AppendEntriesResponse(number: 1, .rejected(candidate: position, last: index))),
        ]
        let messages = bodies.map { RaftMessage(logID: 1, term: term, $0) }
        var part = SnapshotPart()
        (part.members, part.bytes) = (Self.members, [1, 2])
        var sparse = part
        sparse.bytes = repeatElement(0, count: 8_192) + [1, 2]
        let checksum = StateChecksum(
            StateProbe(position: position, first: JobID(firstAfter: WallTime(milliseconds: 1))), value: 3)
        let others: [CopyMessage] = [
            .raft(messages[3]), .noCopy(logID: 1), .part(part), .ack(transfer: 1, .next), .probe(checksum.probe),
            .checksum(checksum), .differs(checksum), .part(sparse),
        ]
        return messages.map(\.bytes) + others.map { write([$0]) }
    }

    func run(_ input: [UInt8]) -> Bool {
        // Members may come in any order, so neither form is canonical.
        let message = roundTrip(input, isCanonical: false, read: { try RaftMessage(reading: $0.span) }, write: \.bytes)
        if let message { checkOrder(of: message) }
        let copies = roundTrip(
            input, isCanonical: false, read: { try CopyMessage.all(in: $0.span).map(\.1) }, write: write)
        return message != nil || copies != nil
    }

    private func write(_ messages: [CopyMessage]) -> [UInt8] {
        var writer = WireWriter()
        for message in messages { message.write(JobPartitionID(rawValue: 1), to: &writer) }
        return writer.bytes
    }

    /// The core relies on entries that follow each other, in terms that never fall and never pass the sender's.
    private func checkOrder(of message: RaftMessage) {
        guard case .appendEntries(let append) = message.body else { return }
        var last = append.previous
        for entry in append.entries {
            check(entry.index == last.index.next && entry.term >= last.term, "\(entry.position) after \(last)")
            last = entry.position
        }
        check(last.term <= message.term, "\(last) from a leader of term \(message.term)")
    }
}
