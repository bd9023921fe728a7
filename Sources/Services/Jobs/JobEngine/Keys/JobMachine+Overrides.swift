import Reactor

// Changes the override of a key (job rule: overrides).

extension JobMachine {
    func perform(_ change: KeyChange) throws(DatabaseError) -> JobAnswer {
        guard let overrides = automation.keys.overrides else { return .refused(.upgradePending) }
        var page = KeyPage()
        page.isQueueNew = queues.index(of: change.queue) == nil
        if page.isQueueNew, !change.setsAnything { return .refused(.notFound) }
        guard let queueIndex = try findOrAddQueue(change.queue) else { return .refused(.tooManyQueues) }

        let key = KeyTable.Key(queue: queues.rows[queueIndex].id, name: change.key)
        let old = try overrides.override(of: key)
        var new = change.applied(to: old ?? KeyOverride())
        page.isChanged = new != old ?? KeyOverride()
        if page.isChanged {
            if old == nil, try overrides.count(in: key.queue) >= JobLimits.overridesMax {
                return .refused(.tooManyOverrides)
            }
            beginChange()
            new.author = change.author
            new.changedAt = time
            let row = try automation.keys.row(of: key)
            try overrides.set(new, of: key, isNew: old == nil)
            if let row { try enforce(new, on: row, of: key) }
        }

        var countLeft = JobLimits.countedPerPageMax
        page.keys = [try details(of: key, &countLeft) ?? KeyDetails(name: key.name)]
        page.isOrdered = isOrdered(key.queue)
        return .keys(page)
    }

    /// - Parameter old: the key's row under its former override.
    private func enforce(_ override: KeyOverride, on old: KeyTable.Row, of key: KeyTable.Key) throws(DatabaseError) {
        var row = old
        row.override = override
        row.window.convert(from: old.inForce.rate, to: row.inForce.rate, at: time)
        if old.isPaused, !row.isPaused { row.resumedAt = time }
        try automation.keys.set(row, of: key)

        var budget = JobLimits.jobsPerEntryMax
        try demoteExcess(of: key, row, &budget)
        automation.keys.touch(key)
        try admitHeld()
    }
}
