import Reactor

extension JobCommand {
    /// The nearest command that the previous release can read. Nodes send this until gate 14 opens (Job rule 88).
    package var beforeFinish: JobCommand {
        switch self {
        case .enqueue(let request): return .enqueue(request.beforeFinish)
        case .many(let requests): return .many(requests.map(\.beforeFinish))
        case .settle(let settlements): return .settle(settlements.map(\.beforeFinish))
        case .retry(let id, let seen, _, let step): return .retry(id, if: seen, from: step)
        case .redrive(let queue, let type, let max, _): return .redrive(queue: queue, type: type, max: max)
        case .schedule(var request):
            guard case .put(var schedule, let isPaused, let rules) = request.change else { return self }
            schedule.job = schedule.job.beforeFinish
            request.change = .put(schedule, isPaused: isPaused, rules: rules)
            return .schedule(request)
        case .step(var request):
            guard case .spawn(let token, let jobs, let queue) = request.action else { return self }
            request.action = .spawn(token, jobs: jobs.map(\.beforeFinish), queue: queue)
            return .step(request)
        case .lease, .cancel, .configure, .purge, .setRules, .fire, .removeDead, .resume, .durable, .deleteQueue:
            return self
        }
    }
}

extension EnqueueRequest {
    fileprivate var beforeFinish: EnqueueRequest {
        guard jobs.contains(where: { $0.hasOwnTimeout || $0.$plan }) else { return self }
        var request = self
        request.jobs = jobs.map(\.beforeFinish)
        return request
    }
}

extension NewJob {
    fileprivate var beforeFinish: NewJob {
        var job = self
        job.hasOwnTimeout = false
        if let followUps = plan?.followUps {
            job.plan?.followUps = followUps.map { FollowUp(on: $0.trigger, $0.job.beforeFinish) }
        }
        return job
    }
}

extension Settlement {
    fileprivate var beforeFinish: Settlement {
        guard case .postpone(let error, let wait) = outcome else { return self }
        return Settlement(id: id, token: token, outcome: .fail(error, retryIn: wait, isFinal: false))
    }
}
