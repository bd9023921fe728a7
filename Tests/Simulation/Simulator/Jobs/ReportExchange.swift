import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport

/// Imitates how `HeldPartitions` and `QueuePartition` exchange reports, and apply the rule for sole voters.
struct ReportExchange {
    struct Configuration: Sendable {
        /// The machines of the roster.
        var roster: [Int]
        /// False for the mutant that only reports.
        var knowsRule = true
        /// False for the mutant that counts only votes.
        var tellsHistory = true
    }

    var configuration: Configuration
    private let own: RaftMember
    private var reports: [RaftMember: JobReport] = [:]
    private var hold: SoleVoterHold?
    private var awaitsPeer = true
    /// The last report that was sent, without the end of the log.
    private var told: JobReport.Copy?
    private(set) var reportAt = MonotonicTime.zero
    /// Until then, a node of the roster that has no link counts as awaited.
    private let joinedAt: MonotonicTime

    private static let logID: UInt64 = 1

    init(_ configuration: Configuration, own: RaftMember, at now: MonotonicTime) {
        self.configuration = configuration
        self.own = own
        joinedAt = now + 1_000
    }

    var stance: SoleVoterHold.Stance { hold?.stance ?? .serves }

    func maySend(to member: RaftMember) -> Bool { hold?.maySend(to: member) ?? true }

    mutating func noteOpened(with members: RaftMembers) {
        hold = configuration.knowsRule ? SoleVoterHold(own: own, openedWith: members) : nil
    }

    /// Nil stands for a link that has come up or gone down.
    mutating func receive(_ report: JobReport?, from member: RaftMember) {
        reports[member] = report
        if report == nil { told = nil }
    }

    /// Returns this node's report if one is due.
    mutating func reconcile(_ core: RaftCore?, linked: [RaftMember], at now: MonotonicTime) -> JobReport? {
        if core?.members.hasSoleVoter(own) != true { hold = nil }
        if !reports.isEmpty || configuration.roster.count == 1 { awaitsPeer = false }
        if hold != nil, case let soleVoterCheck = soleVoterCheck(core, linked: linked, at: now) {
            hold?.reconcile(soleVoterCheck, revision: 0, awaitsPeer: awaitsPeer, at: now)
        }

        let report = report(of: core)
        var outline = report.copies[JobFiles.partition]
        outline?.last = .zero
        outline?.history = nil
        guard outline != told || reportAt <= now else { return nil }
        told = outline
        reportAt = now + 1_000
        return report
    }

    /// Whether the copy may take entries or a snapshot from `leader`.
    func admit(
        _ leader: RaftMember, in term: Term, to core: inout RaftCore?, linked: [RaftMember], at now: MonotonicTime
    ) -> Bool {
        guard configuration.knowsRule, core?.hasChosen(leader, in: term) != true else { return true }
        let claim = soleVoterCheck(core, linked: linked, at: now).judge(leader: leader, in: term)
        if claim == .opposed { core?.adopt(term, at: now) }
        return claim == .credible
    }

    private func report(of core: RaftCore?) -> JobReport {
        var copy = JobReport.Copy(logID: Self.logID, core == nil ? .opening : .open)
        if let core {
            copy.term = core.hardState.term
            copy.last = core.log.last
            copy.members = core.members
            if configuration.tellsHistory { copy.history = LogHistory(core) }
        }
        var report = JobReport()
        report.copies[JobFiles.partition] = copy
        return report
    }

    private func soleVoterCheck(_ core: RaftCore?, linked: [RaftMember], at now: MonotonicTime) -> SoleVoterCheck {
        let listed = Set(configuration.roster.map { NodeID("n\($0 + 1)")! })
        var peers: [NodeID: JobPeer] = [:]
        for node in listed where now < joinedAt { peers[node] = .awaited }
        for member in linked { peers[member.id] = reports[member].map { .linked(member.uid, $0) } ?? .awaited }
        peers[own.id] = .linked(own.uid, report(of: core))
        return SoleVoterCheck(JobFiles.partition, logID: Self.logID, peers: peers, listed: listed, viewer: own)
    }
}
