/// The jobs that an enqueue is about to make ready (job rule: early leases). A worker that waits for them is woken
/// before the enqueue is stored. Its lease then follows in the log, and shares the enqueue's sync.
///
/// A wrong guess costs an empty lease, after which the worker waits on.
enum JobGuesses {
    /// - Parameter isAwaited: whether a worker would lease such jobs at once.
    static func jobs(of command: JobCommand, isAwaited: (ReadyJobs) -> Bool) -> [ReadyJobs] {
        var list = ReadyList()
        switch command {
        case .enqueue(let request): add(request, to: &list)
        case .many(let requests): for request in requests { add(request, to: &list) }
        default: return []
        }
        return list.all.filter(isAwaited)
    }

    private static func add(_ request: EnqueueRequest, to list: inout ReadyList) {
        // A key or a sequence may hold a job back, or merge it with another.
        for job in request.jobs where job.start == .now && job.unique == nil && job.plan?.limit == nil && !job.$sequence
        {
            list.add(1, queue: request.queue, type: job.type)
        }
    }
}

extension [ReadyJobs] {
    /// Leaves out jobs that a worker has leased early, so that no second worker is woken for them.
    mutating func subtract(_ leased: [LeasedJob]) {
        for job in leased {
            guard let index = firstIndex(where: { $0.queue == job.queue && $0.type == job.type }) else { continue }
            self[index].count -= 1
            if self[index].count == 0 { remove(at: index) }
        }
    }
}
