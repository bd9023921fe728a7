import Reactor

// Tells waiting workers of ready jobs. Announcements are not stored, so they need no version of the rules.

extension JobMachine {
    /// Announces the ready jobs of queues that have gained room.
    func noteFreedQueues() throws(DatabaseError) {
        let rules = automation.rules
        if ready.all.count > 1, !rules.rows.isEmpty { try arrangeReadyTypes() }
        guard !rules.freed.isEmpty else { return }
        let queueIndexes = try rules.freed.map { id throws(DatabaseError) in try queues.index(of: id) }.sorted()
        rules.freed = []
        for queueIndex in queueIndexes where !queues.rows[queueIndex].isPaused && queues.rows[queueIndex][.ready] > 0 {
            try noteReadyJobs(of: queueIndex)
        }
    }

    /// Announces the ready jobs of a queue that was paused or full: for each type, as many as the queue has room for.
    func noteReadyJobs(of queueIndex: Int) throws(DatabaseError) {
        let row = queues.rows[queueIndex]
        let room = min(try turns(of: row.id).room, JobLimits.jobsPerEntryMax)
        guard room > 0 else { return }
        let line = try line(of: row.id)
        var firsts: [Turns.First] = []
        var type = ""
        for _ in 0..<JobLimits.jobsPerEntryMax {
            guard let next = try tables.nextType(after: type, in: row.id) else { break }
            type = next.type
            if let first = next.firstReady { firsts.append(Turns.First(type: type, job: first)) }
        }

        // The types share one budget of rows. One that fills its share may have jobs for all the room.
        let share = min(room, max(Self.countedMin, room / max(1, firsts.count)))
        var announced: [Turns.First] = []
        for first in firsts {
            let jobs = share == 1 ? [first.job] : try tables.first(share, .ready, in: row.id, type: first.type)
            let count = line.eligible(jobs).count
            guard count > 0 else { continue }
            ready.add(count == share ? room : count, queue: row.name, type: first.type)
            announced.append(first)
        }
        try arrange(announced, in: row)
    }

    /// Up to this many ready jobs of a type are counted exactly, so that a few jobs do not wake many workers.
    private static let countedMin = 8

    /// Orders the announced types of each queue in which they compete for room.
    private func arrangeReadyTypes() throws(DatabaseError) {
        for (name, announced) in Dictionary(grouping: ready.all, by: \.queue) where announced.count > 1 {
            guard automation.rules.byName[name] != nil, let queueIndex = queues.index(of: name) else { continue }
            var firsts: [Turns.First] = []
            for type in announced.map(\.type) {
                let first = try tables.first(1, .ready, in: queues.rows[queueIndex].id, type: type)
                firsts += first.map { Turns.First(type: type, job: $0) }
            }
            try arrange(firsts, in: queues.rows[queueIndex])
        }
    }

    private func arrange(_ firsts: [Turns.First], in queue: QueueRow) throws(DatabaseError) {
        guard firsts.count > 1 else { return }
        var firsts = firsts
        if let turns = automation.keys.turns, !isOrdered(queue.id) {
            for index in firsts.indices where firsts[index].job.rank != JobRank.front.milliseconds {
                firsts[index].turn = try turns.earliest(of: firsts[index].type, in: queue.id, if: firsts[index].job.id)
            }
        }
        ready.arrange(Turns.wakeOrder(firsts), of: queue.name)
    }
}
