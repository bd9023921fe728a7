import Cluster
import Raft
import Testing

struct RaftMessageTests {
    private static let position = LogPosition(index: LogIndex(rawValue: 7), term: Term(rawValue: 3))
    private static let members = RaftMembers(
        voters: [RaftBench.member("n1"), RaftBench.member("n2")], learners: [RaftBench.member("n3")])

    private static let messages: [RaftMessage] = {
        let entries = [
            RaftEntry(index: LogIndex(rawValue: 8), term: Term(rawValue: 3), .none),
            RaftEntry(index: LogIndex(rawValue: 9), term: Term(rawValue: 4), .command([1, 2, 3])),
            RaftEntry(index: LogIndex(rawValue: 10), term: Term(rawValue: 5), .members(members)),
        ]
        let append = AppendEntries(
            number: 6, previous: position, entries: entries, committed: LogIndex(rawValue: 8), released: .zero)
        let bodies: [RaftMessage.Body] = [
            .requestVote(RequestVote(.preVote, last: position)), .requestVote(RequestVote(.transfer, last: .zero)),
            .requestVoteResponse(RequestVoteResponse(isPreVote: true, isGranted: false)), .appendEntries(append),
            .appendEntriesResponse(AppendEntriesResponse(number: 6, .accepted(LogIndex(rawValue: 10)))),
            .appendEntriesResponse(
                AppendEntriesResponse(number: 6, .rejected(candidate: position, last: LogIndex(rawValue: 9)))),
            .timeoutNow,
        ]
        return bodies.map { RaftMessage(logID: 0x0102_0304_0506_0708, term: Term(rawValue: 5), $0) }
    }()

    @Test func everyMessageComesBackAsItWas() throws {
        for message in Self.messages {
            let bytes = message.bytes
            #expect(try RaftMessage(reading: bytes.span) == message)
        }
    }

    @Test func aMessageThatIsCutOrGoesOnIsRefused() {
        for message in Self.messages {
            let bytes = message.bytes
            for count in bytes.indices {
                let cut = Array(bytes.prefix(count))
                #expect(throws: WireError.self) { try RaftMessage(reading: cut.span) }
            }
            let longer = bytes + [0]
            #expect(throws: WireError.trailing) { try RaftMessage(reading: longer.span) }
        }
    }

    /// A group relies on it: terms in a log never fall, and no leader has entries of a later term than its own.
    @Test func entriesWithImpossibleTermsAreRefused() {
        for terms in [[2], [4, 3], [6]] as [[UInt64]] {
            let entries = terms.enumerated().map { offset, term in
                RaftEntry(index: LogIndex(rawValue: 8 + UInt64(offset)), term: Term(rawValue: term), .none)
            }
            let append = AppendEntries(
                number: 1, previous: Self.position, entries: entries, committed: .zero, released: .zero)
            let bytes = RaftMessage(logID: 1, term: Term(rawValue: 5), .appendEntries(append)).bytes
            #expect(throws: WireError.invalid) { try RaftMessage(reading: bytes.span) }
        }
    }
}
