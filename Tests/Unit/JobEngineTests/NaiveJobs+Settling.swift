import Reactor
import TestSupport

@testable import JobEngine

// How jobs end, fail and get lost, as the rules tell it (job rules: late settlement, grace period, lost leases, unique
// keys, idempotency keys, retention).
extension NaiveJobs {
    mutating func settle(_ settlement: Settlement) -> Settled {
        guard let jobIndex = jobIndex(settlement.id) else { return .notFound }
        let job = jobs[jobIndex]
        guard job.token == settlement.token, job.token.rawValue != 0 else { return .leaseLost }
        if job.state == .cancelled { return .cancelled }
        let isLate = job.ending == .lost
        guard job.ending == .running || isLate else {
            switch (settlement.outcome, job.ending) {
            case (.complete, .completed): return .done(.completed, expiresAt: nil)
            case (.fail, .failed): return .done(job.state == .dead ? .dead : .retrying, expiresAt: nil)
            case (.release, .released): return .done(job.state == .scheduled ? .scheduled : .ready, expiresAt: nil)
            default: return .leaseLost
            }
        }
        switch settlement.outcome {
        case .complete(let result):
            if isLate { takeBackLoss(jobIndex) }
            jobs[jobIndex].result = result
            releaseKey(jobIndex)
            (jobs[jobIndex].state, jobs[jobIndex].at, jobs[jobIndex].ending) = (.completed, time, .completed)
            queues[job.queue]!.completed += 1
            makeRoom(job.queue)
            return .done(.completed, expiresAt: nil)
        case .fail(let error, let retryIn, let isFinal):
            if isLate, isFinal, job.state != .dead {
                takeBackLoss(jobIndex)
            } else if isLate {
                for index in jobs[jobIndex].ended.indices where jobs[jobIndex].ended[index].token == job.token {
                    jobs[jobIndex].ended[index].attempt.error = error
                }
                return .done(job.state, expiresAt: nil)
            }
            return fail(jobIndex, error, retryIn, isFinal)
        case .extend(let lease, let progress):
            if isLate {
                guard job.state != .dead else { return .leaseLost }
                takeBackLoss(jobIndex)
            }
            jobs[jobIndex].progress = progress ?? job.progress
            (jobs[jobIndex].state, jobs[jobIndex].at) = (.leased, time + (lease ?? job.lease))
            return .done(.leased, expiresAt: jobs[jobIndex].at)
        case .release(let delay, _, _):
            if isLate { return .done(job.state, expiresAt: nil) }
            end(jobIndex, .released, nil)
            jobs[jobIndex].attempt -= 1
            jobs[jobIndex].lost = 0
            (jobs[jobIndex].state, jobs[jobIndex].at) = (delay ?? 0 > 0 ? .scheduled : .ready, time + (delay ?? 0))
            return .done(jobs[jobIndex].state, expiresAt: nil)
        case .postpone, .giveBack: preconditionFailure("the twin has the rules of version 9")
        }
    }

    private mutating func takeBackLoss(_ index: Int) {
        let token = jobs[index].token
        jobs[index].ended.removeAll { $0.token == token }
        jobs[index].attempt += 1
        jobs[index].lost -= 1
        jobs[index].ending = .running
    }

    private mutating func fail(_ index: Int, _ error: JobError, _ retryIn: Interval?, _ isFinal: Bool) -> Settled {
        end(index, .failed, error)
        jobs[index].lost = 0
        queues[jobs[index].queue]!.failed += 1
        if isFinal || jobs[index].attempt >= jobs[index].new.attemptsMax {
            bury(index)
        } else {
            let wait = retryIn ?? JobHead(jobs[index].new).wait(after: jobs[index].attempt, of: jobs[index].id)
            (jobs[index].state, jobs[index].at) = (.retrying, time + wait)
        }
        return .done(jobs[index].state, expiresAt: nil)
    }

    private mutating func end(_ index: Int, _ ending: JobAttempt.Ending, _ error: JobError?) {
        let job = jobs[index]
        let attempt = JobAttempt(
            number: job.attempt, worker: job.worker, startedAt: job.startedAt, endedAt: time, ending: ending,
            error: error)
        jobs[index].ended.append((job.token, attempt))
        jobs[index].ending = ending
    }

    private mutating func bury(_ index: Int) {
        releaseKey(index)
        (jobs[index].state, jobs[index].at) = (.dead, time)
    }

    // MARK: Time

    mutating func advance(to time: WallTime) {
        self.time = time
        for index in jobs.indices where jobs[index].at <= time {
            switch jobs[index].state {
            case .scheduled, .retrying: jobs[index].state = .ready
            case .leased:
                end(index, .lost, nil)
                jobs[index].attempt -= 1
                jobs[index].lost += 1
                if jobs[index].lost == 3 { bury(index) } else { (jobs[index].state, jobs[index].at) = (.ready, time) }
            default: break
            }
        }
    }

    private mutating func makeRoom(_ queue: String) {
        let limit = queues[queue]!.retention ?? defaultRetention
        for _ in 0..<2 {
            let old = jobs.filter { $0.queue == queue && $0.isDroppable }
                .sorted { ($0.at, $0.state.rawValue, $0.id) < ($1.at, $1.state.rawValue, $1.id) }
            guard old.count > limit.count || old.reduce(0, { $0 + $1.size }) > limit.bytes else { return }
            remove(old[0].id)
        }
    }

    mutating func remove(_ id: JobID) {
        let index = jobIndex(id)!
        releaseKey(index)
        jobs.remove(at: index)
    }

    // MARK: Operators

    mutating func cancel(_ id: JobID) -> JobAnswer {
        guard let index = jobIndex(id) else { return .refused(.notFound) }
        let job = jobs[index]
        if job.state == .completed || job.state == .dead { return .refused(.conflict) }
        if job.state == .cancelled { return details(id) }
        if job.state == .leased { jobs[index].ending = .cancelled }
        releaseKey(index)
        (jobs[index].state, jobs[index].at) = (.cancelled, time)
        defer { makeRoom(job.queue) }
        return details(id)
    }

    mutating func retry(_ id: JobID) -> JobAnswer {
        guard let index = jobIndex(id) else { return .refused(.notFound) }
        switch jobs[index].state {
        case .leased: return .refused(.conflict)
        case .ready: break
        case .scheduled, .retrying, .held: (jobs[index].state, jobs[index].at) = (.ready, time)
        case .completed, .dead, .cancelled: restart(id)
        }
        return details(id)
    }

    mutating func restart(_ id: JobID) {
        let index = jobIndex(id)!
        let job = jobs[index]
        if let latest = latest(job) { jobs[index].ended.append((job.token, latest)) }
        if let key = job.new.unique, key.until == .started || key.until == .finished,
            holder(of: Key(queue: job.queue, key: key.key)) == nil
        {
            unique[Key(queue: job.queue, key: key.key)] = (id, nil)
        }
        (jobs[index].state, jobs[index].at) = (.ready, time)
        (jobs[index].progress, jobs[index].result) = (nil, nil)
        (jobs[index].attempt, jobs[index].lost, jobs[index].token) = (0, 0, JobToken(rawValue: 0))
        jobs[index].ending = .running
    }
}
