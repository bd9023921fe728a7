import Cluster
package import Reactor

/// The things that keep a queue from being deleted.
package struct QueueLeftovers: Hashable, Sendable {
    /// By `JobState.rawValue`.
    package var jobs = [Int](repeating: 0, count: JobState.allCases.count)
    package var schedules = 0
    /// When its last idempotency key or unique window ends. Nil if all have ended.
    package var keysUntil: WallTime?

    package var isEmpty: Bool { self == QueueLeftovers() }
}

extension QueueLeftovers {
    func write(to writer: inout WireWriter) {
        for count in jobs + [schedules] { writer.append(count: count) }
        writer.append(optional: keysUntil) { $0.append($1) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        for state in jobs.indices { jobs[state] = try reader.count() }
        schedules = try reader.count()
        keysUntil = try reader.optionalTime()
    }
}

extension JobMachine {
    /// Leaves no row with the queue's id, because the next new queue may get that id.
    func deleteQueue(_ name: String) throws(DatabaseError) -> JobAnswer {
        guard let queueIndex = queues.index(of: name) else { return .refused(.notFound) }
        let queue = queues.rows[queueIndex]
        let leftovers = try leftovers(of: queue)
        guard leftovers.isEmpty else { return .leftovers(leftovers) }

        beginChange()
        try automation.rules.set(QueueRules(), of: queue, at: time)
        automation.rules.freed.remove(queue.id)
        try queues.save()
        for rows in ["keys WHERE queue", "limits WHERE queue", "queues WHERE id"] {
            try database.prepare("DELETE FROM \(rows) = ?").bind(queue.id.rawValue).run()
        }
        if let holds = sequences?.holds {
            try database.prepare("DELETE FROM holds WHERE queue = ?").bind(queue.id.rawValue).run()
            try holds.reconcile()
            try PurgeList.remove(of: queue.id, in: database)
        }
        try automation.keys.overrides?.removeAll(in: queue.id)
        automation.keys.forgetWake()
        // The indexes of all later queues change.
        queues = try QueueTable(database)
        waitCounts[name] = nil
        resumedAt[name] = nil
        return .leftovers(leftovers)
    }

    private func leftovers(of queue: QueueRow) throws(DatabaseError) -> QueueLeftovers {
        var leftovers = QueueLeftovers(jobs: queue.counts.map(\.self))
        let schedules = try database.prepare("SELECT count(*) FROM schedules WHERE queue = ?").bind(queue.name)
        leftovers.schedules = try schedules.first { $0.int(0) } ?? 0
        // A queue that is in use may have millions of keys, so they are read only if nothing else is left.
        guard leftovers.isEmpty else { return leftovers }
        let keys = try database.prepare("SELECT max(until) FROM keys WHERE queue = ?").bind(queue.id.rawValue)
        if let end = try keys.first({ $0.time(0) }), end > time { leftovers.keysUntil = end }
        return leftovers
    }
}
