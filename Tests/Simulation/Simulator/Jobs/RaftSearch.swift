import Cluster
import Raft
import TestSupport

/// Goes through every state that a few voters can get into, in a few terms with a few entries. Anybody asks for votes
/// at any time, a leader speaks to any follower, and processes die and start from their disks. One message is under
/// way: it arrives at once, or is lost, or is late by one or more elections. Leaders get their answers at once.
///
/// Time stands still, and all waits are zero: what holds here holds at whatever speed clocks run. What takes several
/// late messages, or disks that take their time, is for `RaftRun`.
package struct RaftSearch {
    package var terms: UInt64 = 2
    package var entries: UInt64 = 3
    /// A start knows the term and not the vote: a bug that has to be found.
    package var forgetsVotes = false

    package private(set) var stateCount = 0
    /// The first property violated, as the paper names it.
    package private(set) var violation: String?

    private let members: [RaftMember]
    private let settings: RaftSettings
    private var seen: Set<Int> = []
    private var open: [State] = []

    private struct Letter: Hashable {
        let from: Int
        let to: Int
        let message: RaftMessage
    }

    private struct State {
        var cores: [RaftCore]
        /// A hash of each core's relevant state.
        var keys: [Int]
        var letter: Letter?
        /// The leader of each term.
        var leaders: [Term: Int] = [:]
        /// All that any member has known to be committed.
        var committed: [LogPosition] = []

        /// Until somebody asks for votes all are alike, so it may as well be the first.
        var hasBegun: Bool { cores.contains { $0.hardState.term > .zero } }

        /// Whether the message would change anything.
        func mayMatter(_ letter: Letter) -> Bool {
            let receiver = cores[letter.to]
            switch letter.message.body {
            case .requestVote, .appendEntries, .timeoutNow: return true
            case .requestVoteResponse(let vote) where vote.isGranted:
                return letter.message.term == receiver.hardState.term && receiver.role == .candidate
            case .requestVoteResponse, .appendEntriesResponse: return letter.message.term > receiver.hardState.term
            }
        }
    }

    package init(voters: Int) {
        members = (1...voters).map { RaftMember(id: NodeID("n\($0)")!, uid: NodeUID(high: 0, low: 0)) }
        var settings = RaftSettings()
        (settings.electionTimeoutMin, settings.electionTimeoutMax, settings.heartbeat, settings.resetWaitMax) = (
            0, 0, 0, 0
        )
        (settings.candidacyMin, settings.candidacyMax, settings.hasPreVote) = (0, 0, false)
        // One entry at a time: a conversation is a line, and may break off anywhere.
        (settings.messageMax, settings.inflightBytesMax) = (1, 1)
        self.settings = settings
    }

    package mutating func run() {
        let group = RaftMembersRecord(RaftMembers(voters: members), since: .zero)
        let cores = members.indices.map { core($0, RaftInitialState(members: [group])) }
        visit(State(cores: cores, keys: cores.map(key)))
        while let state = open.popLast(), violation == nil { explore(state) }
    }

    private func core(_ index: Int, _ stored: RaftInitialState) -> RaftCore {
        RaftCore(own: members[index], logID: 1, stored: stored, settings: settings, seed: 0, at: 0)
    }

    private mutating func visit(_ state: State) {
        var hasher = Hasher()
        hasher.combine(state.keys)
        hasher.combine(state.letter?.from)
        hasher.combine(state.letter?.to)
        hasher.combine(state.letter?.message.withoutNumber)
        hasher.combine(state.leaders)
        hasher.combine(state.committed)
        guard seen.insert(hasher.finalize()).inserted else { return }
        stateCount += 1
        open.append(state)
    }

    /// Counters that only number messages and writes are no part of a state.
    private func key(of core: RaftCore) -> Int {
        var hasher = Hasher()
        hasher.combine(core.hardState)
        hasher.combine(core.log)
        hasher.combine(core.committed)
        hasher.combine(core.role)
        hasher.combine(core.votes)
        hasher.combine(core.following.leader)
        hasher.combine(core.following.verified)
        for follower in core.followers {
            hasher.combine(follower.match)
            hasher.combine(follower.next)
            hasher.combine(follower.phase)
        }
        return hasher.finalize()
    }

    // MARK: Transitions

    private mutating func explore(_ state: State) {
        let isLate = state.letter.map { letter in state.cores.contains { $0.hardState.term > letter.message.term } }
        if let letter = state.letter {
            var next = state
            next.letter = nil
            visit(next)
            let sender = members[letter.from]
            happen(to: letter.to, in: next) { $0.receive(letter.message, from: sender, at: 0) }
        }
        for index in members.indices {
            let core = state.cores[index]
            if isLate == false, core.role == .leader || core.hardState.term.rawValue >= terms { continue }
            if core.role == .leader {
                // Its links are always new, so it speaks to all of them.
                happen(to: index, in: state) { _ in }
                if core.log.lastIndex.rawValue < entries {
                    happen(to: index, in: state) { _ = $0.propose([], at: 0) }
                }
            } else if core.hardState.term.rawValue < terms, index == 0 || state.hasBegun {
                happen(to: index, in: state) { $0.tick(at: 0) }
            }
            if isLate != false, core.hardState.term > .zero { restart(index, in: state) }
        }
    }

    private mutating func restart(_ index: Int, in state: State) {
        var stored = RaftInitialState(members: [RaftMembersRecord(RaftMembers(voters: members), since: .zero)])
        (stored.hardState, stored.log) = (state.cores[index].hardState, state.cores[index].log)
        stored.applied = state.cores[index].committed
        if forgetsVotes { stored.hardState.vote = nil }
        var next = state
        next.cores[index] = core(index, stored)
        next.keys[index] = key(of: next.cores[index])
        visit(next)
    }

    private mutating func happen(to index: Int, in state: State, _ input: (inout RaftCore) -> Void) {
        var next = state
        input(&next.cores[index])
        var letters = work(index, in: &next)
        while let answer = letters.firstIndex(where: \.message.isAppended) {
            let letter = letters.remove(at: answer)
            next.cores[letter.to].receive(letter.message, from: members[index], at: 0)
            letters += work(letter.to, in: &next)
            normalise(letter.to, in: &next)
        }
        normalise(index, in: &next)
        if let letter = next.letter, !next.mayMatter(letter) { next.letter = nil }
        visit(next)
        for letter in letters where next.mayMatter(letter) {
            next.letter = letter
            visit(next)
        }
    }

    /// All of a leader's messages are lost, except for one letter, so tell it that its links were lost.
    private mutating func normalise(_ index: Int, in state: inout State) {
        if state.cores[index].role == .leader {
            for member in members { state.cores[index].linkLost(to: member, isReset: false, at: 0) }
        }
        state.keys[index] = key(of: state.cores[index])
        check(index, in: &state)
    }

    /// Disks are quick here. Returns what is to be sent.
    private mutating func work(_ index: Int, in state: inout State) -> [Letter] {
        var letters: [Letter] = []
        while true {
            let work = state.cores[index].takeWork()
            for envelope in work.messages {
                let to = members.firstIndex(of: envelope.to)!
                letters.append(Letter(from: index, to: to, message: envelope.message))
            }
            if !work.faults.isEmpty { violation = "\(work.faults)" }
            guard let write = work.write else { return letters }
            state.cores[index].handleWriteSynced(write.number, at: 0)
        }
    }

    // MARK: Safety properties (Raft, figure 3)

    private mutating func check(_ memberIndex: Int, in state: inout State) {
        let core = state.cores[memberIndex]
        if core.role == .leader,
            state.leaders.updateValue(memberIndex, forKey: core.hardState.term) ?? memberIndex != memberIndex
        {
            violation = "Election Safety: two leaders of term \(core.hardState.term)"
        }
        if let other = state.cores.first(where: { !isMatching(core.log, $0.log) }) {
            violation = "Log Matching: \(core.log) and \(other.log)"
        }
        var index = LogIndex.zero.next
        while index <= core.committed {
            let position = core.log.position(at: index)
            if index.rawValue > state.committed.count { state.committed.append(position) }
            if state.committed[Int(index.rawValue) - 1] != position {
                violation = "State Machine Safety: \(position) and \(state.committed[Int(index.rawValue) - 1])"
            }
            index = index.next
        }
        let isLatest = state.cores.allSatisfy { $0.hardState.term <= core.hardState.term }
        if core.role == .leader, isLatest, let missing = state.committed.first(where: { !core.log.contains($0) }) {
            violation = "Leader Completeness: the leader of term \(core.hardState.term) lacks \(missing)"
        }
    }

    /// "If two logs contain an entry with the same index and term, then the logs are identical in all entries up
    /// through the given index."
    private func isMatching(_ first: LogOutline, _ second: LogOutline) -> Bool {
        var index = min(first.lastIndex, second.lastIndex)
        while index > .zero, first.term(at: index) != second.term(at: index) { index = index.previous }
        while index > .zero, first.term(at: index) == second.term(at: index) { index = index.previous }
        return index == .zero
    }
}

extension RaftMessage {
    fileprivate var isAppended: Bool { if case .appendEntriesResponse = body { true } else { false } }

    fileprivate var withoutNumber: RaftMessage {
        switch body {
        case .appendEntries(let append):
            let same = AppendEntries(
                number: 0, previous: append.previous, entries: append.entries, committed: append.committed,
                released: append.released)
            return RaftMessage(logID: logID, term: term, .appendEntries(same))
        case .appendEntriesResponse(let appended):
            return RaftMessage(
                logID: logID, term: term, .appendEntriesResponse(AppendEntriesResponse(number: 0, appended.outcome)))
        case .requestVote, .requestVoteResponse, .timeoutNow: return self
        }
    }
}
