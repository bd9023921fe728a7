import Reactor
import TestSupport

@testable import JobEngine

// How jobs end, fail and get lost, as the rules tell it (Job rules 21 to 25).
extension NaiveJobs {
    mutating func settle(_ settlement: Settlement) -> Settled {
        guard let place = place(settlement.id) else { return .notFound }
        let job = jobs[place]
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
            if isLate { takeBackLoss(place) }
            jobs[place].result = result
            releaseKey(place)
            (jobs[place].state, jobs[place].at, jobs[place].ending) = (.completed, time, .completed)
            queues[job.queue]!.completed += 1
            makeRoom(job.queue)
            return .done(.completed, expiresAt: nil)
        case .fail(let error, let retryIn, let isFinal):
            if isLate, isFinal, job.state != .dead {
                takeBackLoss(place)
            } else if isLate {
                for index in jobs[place].ended.indices where jobs[place].ended[index].token == job.token {
                    jobs[place].ended[index].attempt.error = error
                }
                return .done(job.state, expiresAt: nil)
            }
            return fail(place, error, retryIn, isFinal)
        case .extend(let lease, let progress):
            if isLate {
                guard job.state != .dead else { return .leaseLost }
                takeBackLoss(place)
            }
            jobs[place].progress = progress ?? job.progress
            (jobs[place].state, jobs[place].at) = (.leased, time + (lease ?? job.lease))
            return .done(.leased, expiresAt: jobs[place].at)
        case .release(let delay):
            if isLate { return .done(job.state, expiresAt: nil) }
            end(place, .released, nil)
            jobs[place].attempt -= 1
            jobs[place].lost = 0
            (jobs[place].state, jobs[place].at) = (delay ?? 0 > 0 ? .scheduled : .ready, time + (delay ?? 0))
            return .done(jobs[place].state, expiresAt: nil)
        }
    }

    private mutating func takeBackLoss(_ place: Int) {
        let token = jobs[place].token
        jobs[place].ended.removeAll { $0.token == token }
        jobs[place].attempt += 1
        jobs[place].lost -= 1
        jobs[place].ending = .running
    }

    private mutating func fail(_ place: Int, _ error: JobError, _ retryIn: Interval?, _ isFinal: Bool) -> Settled {
        end(place, .failed, error)
        jobs[place].lost = 0
        queues[jobs[place].queue]!.failed += 1
        if isFinal || jobs[place].attempt >= jobs[place].new.attemptsMax {
            bury(place)
        } else {
            let wait = retryIn ?? JobHead(jobs[place].new).wait(after: jobs[place].attempt, of: jobs[place].id)
            (jobs[place].state, jobs[place].at) = (.retrying, time + wait)
        }
        return .done(jobs[place].state, expiresAt: nil)
    }

    private mutating func end(_ place: Int, _ ending: JobAttempt.Ending, _ error: JobError?) {
        let job = jobs[place]
        let attempt = JobAttempt(
            number: job.attempt, worker: job.worker, startedAt: job.startedAt, endedAt: time, ending: ending,
            error: error)
        jobs[place].ended.append((job.token, attempt))
        jobs[place].ending = ending
    }

    private mutating func bury(_ place: Int) {
        releaseKey(place)
        (jobs[place].state, jobs[place].at) = (.dead, time)
    }

    // MARK: Time

    mutating func advance(to time: WallTime) {
        self.time = time
        for place in jobs.indices where jobs[place].at <= time {
            switch jobs[place].state {
            case .scheduled, .retrying: jobs[place].state = .ready
            case .leased:
                end(place, .lost, nil)
                jobs[place].attempt -= 1
                jobs[place].lost += 1
                if jobs[place].lost == 3 { bury(place) } else { (jobs[place].state, jobs[place].at) = (.ready, time) }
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
        let place = place(id)!
        releaseKey(place)
        jobs.remove(at: place)
    }

    // MARK: Operators

    mutating func cancel(_ id: JobID) -> JobAnswer {
        guard let place = place(id) else { return .refused(.notFound) }
        let job = jobs[place]
        if job.state == .completed || job.state == .dead { return .refused(.conflict) }
        if job.state == .cancelled { return details(id) }
        if job.state == .leased { jobs[place].ending = .cancelled }
        releaseKey(place)
        (jobs[place].state, jobs[place].at) = (.cancelled, time)
        defer { makeRoom(job.queue) }
        return details(id)
    }

    mutating func retry(_ id: JobID) -> JobAnswer {
        guard let place = place(id) else { return .refused(.notFound) }
        switch jobs[place].state {
        case .leased: return .refused(.conflict)
        case .ready: break
        case .scheduled, .retrying, .held: (jobs[place].state, jobs[place].at) = (.ready, time)
        case .completed, .dead, .cancelled: restart(id)
        }
        return details(id)
    }

    mutating func restart(_ id: JobID) {
        let place = place(id)!
        let job = jobs[place]
        if let latest = latest(job) { jobs[place].ended.append((job.token, latest)) }
        if let key = job.new.unique, key.until == .started || key.until == .finished,
            holder(of: Key(queue: job.queue, key: key.key)) == nil
        {
            unique[Key(queue: job.queue, key: key.key)] = (id, nil)
        }
        (jobs[place].state, jobs[place].at) = (.ready, time)
        (jobs[place].progress, jobs[place].result) = (nil, nil)
        (jobs[place].attempt, jobs[place].lost, jobs[place].token) = (0, 0, JobToken(rawValue: 0))
        jobs[place].ending = .running
    }
}
