package import Cluster
import Raft
import Reactor

// Each request gets a ticket, under which `JobReplica` returns its answer.
extension JobStore {
    /// Calls `completion` once a majority has the command on disk. The ids of one sender should rise: they are kept in
    /// that order.
    package func submit(_ command: JobCommand, id: WriteID?, completion: @escaping Completion) {
        guard let ticket = issueTicket(completion) else { return }
        replica.submit(ticket, command, id: id, at: moment)
    }

    /// As `submit`. If the command is proposed, its `JobGuesses` are reported as ready within this call.
    package func submit(
        _ command: JobCommand, id: WriteID?, guessing isAwaited: (ReadyJobs) -> Bool, completion: @escaping Completion
    ) {
        let proposalCount = replica.proposals.count
        submit(command, id: id, completion: completion)
        // The lease of a worker that was woken for a refused command could be refused too, which would end its wait.
        guard replica.proposals.count > proposalCount else { return }
        guard case let jobs = JobGuesses.jobs(of: command, isAwaited: isAwaited), !jobs.isEmpty else { return }
        replica.isGuessing = true
        tell(.ready(jobs))
        replica.isGuessing = false
    }

    package func submitQuery(_ query: JobQuery, completion: @escaping Completion) {
        var completion = completion
        if case .filePart(let transfer, let offset) = query {
            guard offset == 0 else { return readBackupPart(transfer, at: offset, completion) }
            completion = { [self, completion] answer in
                if case .filePart = answer { readBackupPart(transfer, at: 0, completion) } else { completion(answer) }
            }
        }
        guard let ticket = issueTicket(needsDisk: !query.isCheck, completion) else { return }
        replica.submitQuery(ticket, query, at: moment)
    }

    /// See `JobReplica.checkReadyJobs`.
    package func checkReadyJobs(for request: LeaseRequest, completion: @escaping Completion) {
        if let ticket = issueTicket(completion) { replica.checkReadyJobs(ticket, for: request, at: moment) }
    }

    /// For figures, which may be slightly out of date and must not wait for other nodes.
    package func peek(_ query: JobQuery, completion: @escaping Completion) {
        if let ticket = issueTicket(completion) { replica.peek(ticket, query) }
    }

    func issueTicket(needsDisk: Bool = true, _ completion: @escaping Completion) -> UInt64? {
        loop.assertInLoop()
        let isHung = needsDisk && replica.isDiskHung
        guard thread != nil, !isHung, waiting.count < JobStoreSettings.waitingMax else {
            let answer: JobAnswer? = thread == nil ? nil : isHung ? answerOfHungDisk : .refused(.busy)
            loop.atEndOfTurn { completion(answer) }
            return nil
        }
        latestTicket += 1
        waiting[latestTicket] = completion
        flushSoon()
        return latestTicket
    }

    /// With other voters, one of them is about to take over, so the caller should ask the leader.
    private var answerOfHungDisk: JobAnswer? { replica.raft.members.voters.count > 1 ? nil : .refused(.storageFailed) }

    /// Ends the requests that a hung disk would keep waiting. Checks go on, so that clean reads are still answered.
    func answerWithoutDisk() { answerAll(answerOfHungDisk) { ticket in withReplica { $0.isUnconfirmedCheck(ticket) } } }

    func answerAll(_ answer: JobAnswer?, except isSpared: (_ ticket: UInt64) -> Bool = { _ in false }) {
        let unanswered = waiting.filter { !isSpared($0.key) }.sorted { $0.key < $1.key }
        for (ticket, _) in unanswered { waiting[ticket] = nil }
        for (_, completion) in unanswered { completion(answer) }
    }
}
