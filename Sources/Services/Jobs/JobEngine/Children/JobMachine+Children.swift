import Reactor

extension JobMachine {
    /// Adds the children together with the step that names them, so no run of the parent adds them again.
    func spawn(
        _ children: [NewJob], in queue: String?, _ request: StepRequest, _ token: JobToken
    ) throws(DatabaseError) -> JobAnswer {
        guard machineVersion >= .families else { return .refused(.upgradePending) }
        if let answer = try beginStep(request.name, of: request.id, token) { return answer }
        var parent = try namedJob(request.id)
        if let queue, try queue != queues.name(of: parent.queue) { return .refused(.otherQueue) }
        guard !isOrdered(parent.queue) else { return .refused(.orderedParent) }

        var counts = try families.counts(of: parent)
        parent.extras.insert(.parent)
        let answer = try finishStep(request.name, JobStep.spawnResult(count: children.count), of: parent)
        guard case .steps = answer else { return answer }

        let queueIndex = try queues.index(of: parent.queue)
        let tag = parent.id.parentTag
        for var child in children {
            child.tags.append(tag)
            _ = try enqueue(child, queueIndex, parent.queue, parent: parent.id)
        }
        counts.unfinished += children.count
        try families.set(counts, of: parent.id)
        return answer
    }

    /// A parent that waits in such a queue would block its own children.
    func isOrdered(_ queue: QueueID) -> Bool { automation.rules[queue]?.isOrdered == true }

    /// Wakes the parents whose children have all finished. It runs at the end of an entry, because the callers of
    /// `move` hold positions and rows that they have yet to write.
    func endJoins() throws(DatabaseError) {
        guard !families.finished.isEmpty else { return }
        let parents = families.finished
        families.finished = []
        for id in parents {
            // The size of such a job is part of `settledBytes`. If it is retried, its join looks at the counts again.
            guard let job = try findJob(id), job.state != .completed, job.state != .cancelled else { continue }
            let counts = try families.counts(of: job)
            guard counts.unfinished == 0 else { continue }
            for row in try soundWaits(of: id) ?? [] where row.step.state == .waiting && row.step.isJoin {
                var join = row.step
                if (join.until ?? .never) <= time {
                    join.end(by: nil, at: time)
                } else {
                    join.end(with: counts, at: time)
                }
                _ = try store(join, over: row, in: try namedJob(id))
            }
        }
    }
}
