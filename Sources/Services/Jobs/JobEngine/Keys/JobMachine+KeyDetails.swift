import Reactor

// What operators see of limit keys.

extension JobMachine {
    func answer(_ query: KeyQuery) throws(DatabaseError) -> JobAnswer {
        guard let lists = automation.keys.lists else { return .refused(.upgradePending) }
        guard let queue = queues.index(of: query.queue).map({ queues.rows[$0].id }) else { return .refused(.notFound) }
        let limit = min(max(query.limit, 1), JobLimits.keysPerPageMax)
        var page = KeyPage()
        page.isOrdered = isOrdered(queue)

        var names: [String]
        switch query.selection {
        case .one(let name): names = [name]
        case .waiting:
            names = try lists.waiting(limit, in: queue)
            // Backlogs that move may have older jobs than the one that stands still.
            if let stalled = try lists.stalled(in: queue)?.name, !names.contains(stalled) {
                names = names.prefix(limit - 1) + [stalled]
            }
            let listed = Set(names.map { KeyTable.Key(queue: queue, name: $0) })
            let others = try lists.named(limit - names.count, in: queue, after: nil, onlyOverridden: false) {
                !listed.contains(KeyTable.Key(queue: queue, name: $0))
            }
            names += others.names
            page.hasMore = others.next != nil
        case .named(let last, let text, let onlyOverridden):
            let text = text.map(SearchText.init)
            (names, page.next) = try lists.named(limit, in: queue, after: last, onlyOverridden: onlyOverridden) {
                text?.occurs(in: $0) ?? true
            }
            page.hasMore = page.next != nil
        }

        var countLeft = JobLimits.countedPerPageMax
        for name in names {
            if let found = try details(of: KeyTable.Key(queue: queue, name: name), &countLeft) {
                page.keys.append(found)
            }
        }
        return .keys(page)
    }

    /// Nil if the key has neither an unfinished job, nor a start that still counts, nor an override.
    ///
    /// - Parameter countLeft: how many more held jobs the page may count in full.
    func details(of key: KeyTable.Key, _ countLeft: inout Int) throws(DatabaseError) -> KeyDetails? {
        let keys = automation.keys
        var details = KeyDetails(name: key.name)
        guard let row = try keys.row(of: key) else {
            details.override = try keys.overrides?.override(of: key)
            details.hold = details.override?.isPaused == true ? .pause : nil
            return details.override == nil ? nil : details
        }

        details.own = row.limit
        details.override = row.override
        details.running = try keys.count(.leased, of: key)
        details.ready = try keys.count(.ready, of: key)
        let heldMax = countLeft >= JobLimits.heldCountedMax ? JobLimits.heldCountedMax : JobLimits.rowsPerPageMax
        let held = try keys.count(.held, of: key, max: heldMax + 1)
        countLeft -= held
        details.held = min(held, heldMax)
        details.hasMoreHeld = held > heldMax

        details.spent = row.window.used(at: time)
        details.heldSince = try keys.places?.heldSince(of: key)
        details.startedAt = row.startedAt > .zero ? row.startedAt : nil
        details.hold = try hold(of: key, row, details)
        return details
    }

    private func hold(
        of key: KeyTable.Key, _ row: KeyTable.Row, _ counts: KeyDetails
    ) throws(DatabaseError) -> KeyDetails.Hold? {
        if row.isPaused { return .pause }
        guard let next = try automation.keys.firstHeld(1, of: key).first else { return nil }
        if let concurrency = row.inForce.concurrency, counts.running >= concurrency { return .concurrency }
        guard counts.ready == 0, let rate = row.inForce.rate else { return nil }
        return row.window.time(toCover: try automation.keys.cost(of: next.id), of: rate, at: time).map {
            .rate(until: $0)
        }
    }

    func addKeyFigures(of queue: QueueRow, to figures: inout QueueFigures) throws(DatabaseError) {
        guard let lists = automation.keys.lists, queue[.held] > 0 else { return }
        figures.stalledKey = try lists.stalled(in: queue.id)
        // A key that is due for its check may have held jobs that its row does not show yet, as after the upgrade.
        let isCheckDue = try automation.keys.nextWake ?? .never <= time
        let hasHolds = try sequences?.holds?.hasAny(in: queue.id) == true
        figures.hasUnpausedHeld = try lists.hasUnpausedHeld(in: queue.id) || isCheckDue || hasHolds
    }

    /// Since when the job's key has not been paused: zero if it never was, and nil if it is paused now. A running job
    /// is not waiting for its key.
    func unpausedSince(_ job: JobRow) throws(DatabaseError) -> WallTime? {
        let keys = automation.keys
        guard job.extras.contains(.limit), let row = try keys.row(of: try keys.key(of: job)) else { return .zero }
        return row.isPaused && job.state != .leased ? nil : row.resumedAt
    }

    /// For the route of QStash's flow control.
    func figures(of name: String, in queue: String) throws(DatabaseError) -> JobAnswer {
        let keys = automation.keys
        guard let queueIndex = queues.index(of: queue) else { return .refused(.notFound) }
        let key = KeyTable.Key(queue: queues.rows[queueIndex].id, name: name)
        guard let row = try keys.row(of: key) else { return .refused(.notFound) }
        return .key(
            KeyFigures(
                limit: row.inForce, running: try keys.count(.leased, of: key),
                waiting: try keys.count(.ready, of: key) + keys.count(.held, of: key), recent: row.window.used(at: time)
            ))
    }
}
