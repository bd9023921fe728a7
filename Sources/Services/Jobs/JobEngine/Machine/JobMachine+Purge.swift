import Reactor

// A purge deletes the jobs that were in its states when it began, in entries of a bounded size (job rule: purges).

extension JobMachine {
    func purge(_ name: String, _ states: [JobState]) throws(DatabaseError) -> JobAnswer {
        guard let queueIndex = queues.index(of: name) else { return .refused(.notFound) }
        // Leased jobs stay, because workers are running them.
        var states = states.filter { $0 != .leased }
        let queue = queues.rows[queueIndex]
        if machineVersion >= .gates {
            if let list = try purgeList(of: queue, states) { return try advance(list) }
            states = states.filter { $0 == .held } + states.filter { $0 != .held }
        }

        var count = 0
        for state in states where queues.rows[queueIndex][state] > 0 {
            let room = JobLimits.jobsPerEntryMax - count
            // From the end of the line, so that no step lets a job in.
            let found =
                state == .held && machineVersion >= .gates
                ? try lists.last(room, state, in: queue.id) : try tables.first(room, state, in: queue.id)
            for position in found { try drop(position.id) }
            count += found.count
        }
        let hasMore = states.contains { queues.rows[queueIndex][$0] > 0 }
        guard count > 0 || !hasMore else { throw DatabaseError(.corrupt, "a queue counts jobs that it does not have") }
        return .changed(count: count, hasMore: hasMore)
    }

    /// Nil unless an earlier step of the purge could let in held jobs, which a later step would then delete.
    private func purgeList(of queue: QueueRow, _ states: [JobState]) throws(DatabaseError) -> PurgeList? {
        if let list = try PurgeList(continuing: states, of: queue.id, in: database, at: time) { return list }
        guard !states.contains(.held), queue[.held] > 0,
            Set(states).reduce(0, { $0 + queue[$1] }) > JobLimits.jobsPerEntryMax
        else { return nil }
        return try PurgeList(beginning: states, of: queue.id, in: database, at: time)
    }

    private func advance(_ list: PurgeList) throws(DatabaseError) -> JobAnswer {
        beginChange()
        guard try list.extend(from: lists, at: time) else { return .changed(count: 0, hasMore: true) }
        let (ids, hasMore) = try list.take(JobLimits.jobsPerEntryMax)
        var count = 0
        for id in ids {
            guard let job = try findJob(id), list.covers(job.state) else { continue }
            try drop(id)
            count += 1
        }
        return .changed(count: count, hasMore: hasMore)
    }
}
