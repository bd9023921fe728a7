import Raft
import TestSupport
import Testing

/// A member that remembers more than the others, which were restored from older backups.
struct RaftRestoreTests {
    private let leader = RaftBench.member("n1")
    private let own = RaftBench.member("n3")

    private static func position(_ index: UInt64, _ term: UInt64) -> LogPosition {
        LogPosition(index: LogIndex(rawValue: index), term: Term(rawValue: term))
    }

    /// It has committed and deleted 500 entries, the last of term 2.
    private func member(voters: [RaftMember], termMin: Term = .zero) -> RaftCore {
        let base = Self.position(500, 2)
        let stored = RaftInitialState(
            hardState: RaftHardState(term: base.term), log: LogOutline(base: base), applied: base.index,
            members: [RaftMembersRecord(RaftMembers(voters: voters), since: .zero)])
        return RaftCore(own: own, logID: 1, stored: stored, seed: 1, termMin: termMin, at: 0)
    }

    @Test func itAcknowledgesNoMoreThanTheLeaderHasShown() {
        var core = member(voters: [leader, own])
        let append = AppendEntries(
            number: 1, previous: Self.position(100, 1), entries: [], committed: .zero, released: .zero)
        core.receive(RaftMessage(logID: 1, term: Term(rawValue: 2), .appendEntries(append)), from: leader, at: 1)
        let answers = core.takeWork().messages.map(\.message.body)
        let outcomes: [AppendEntriesResponse.Outcome] = [
            .rejected(candidate: Self.position(500, 2), last: LogIndex(rawValue: 500)),
            .accepted(LogIndex(rawValue: 100)),
        ]
        #expect(answers == outcomes.map { .appendEntriesResponse(AppendEntriesResponse(number: 1, $0)) })
    }

    @Test(arguments: [101, 500] as [UInt64]) func aLaterTermAmongItsDeletedEntriesIsAContradiction(index: UInt64) {
        var core = member(voters: [leader, own])
        let previous = Self.position(index, 9)
        let append = AppendEntries(number: 1, previous: previous, entries: [], committed: .zero, released: .zero)
        core.receive(RaftMessage(logID: 1, term: previous.term, .appendEntries(append)), from: leader, at: 1)
        let work = core.takeWork()
        #expect(work.faults == [.contradiction(at: previous, leader: leader)] && work.messages.isEmpty)
    }

    @Test func theFirstTermAfterAStartIsAboveAllThatWereForgotten() {
        #expect(member(voters: [own], termMin: Term(rawValue: 7_000)).hardState.term == Term(rawValue: 7_000))
        #expect(member(voters: [own], termMin: Term(rawValue: 1)).hardState.term == Term(rawValue: 3))
    }
}
