import Reactor

// Cancelling a job starts nothing beside it (job rule: cancellation holds).

extension JobMachine {
    /// Call it before the job is cancelled. A job that is behind counts only while its sequence is held already.
    func holdSequence(of job: JobRow) throws(DatabaseError) {
        guard job.extras.contains(.sequence), let sequences, let holds = sequences.holds, let key = job.sequenceKey,
            try job.extras.contains(.behind) ? holds.job(holding: key) != nil : true
        else { return }
        // The worker of a lost lease may only be slow.
        let mayRun = job.state == .leased || (job.ending == .lost && job.token.rawValue != 0 && job.state != .dead)
        try holds.save(
            HoldTable.Row(
                job: job.id, token: job.token, key: key, since: time, lease: mayRun ? job.leaseTime : .zero,
                until: job.state == .leased ? job.stateAt : time))
    }

    /// Returns whether the settlement is that of a cancelled handler which holds its sequence.
    func adjustHold(to settlement: Settlement) throws(DatabaseError) -> Bool {
        guard let holds = sequences?.holds, !holds.isEmpty,
            var hold = try holds.all(of: settlement.id).first(where: { $0.token == settlement.token }),
            hold.lease > .zero
        else { return false }
        beginChange()
        if case .extend(let lease, _) = settlement.outcome {
            hold.until = time + min(lease ?? hold.lease, HoldTable.timeMax)
        } else {
            hold.lease = .zero
            hold.until = time
        }
        if hold.until > time || time < hold.since + HoldTable.timeMin { try holds.save(hold) } else { try end(hold) }
        return true
    }

    func endHolds(of id: JobID) throws(DatabaseError) {
        for hold in try sequences?.holds?.all(of: id) ?? [] {
            beginChange()
            try end(hold)
        }
    }

    /// Returns how many it has ended.
    func endDueHolds(_ max: Int, leasesMayEnd: Bool) throws(DatabaseError) -> Int {
        guard let holds = sequences?.holds, !holds.isEmpty else { return 0 }
        var due = try holds.due(max, at: time, areRunning: false)
        if leasesMayEnd { due += try holds.due(max - due.count, at: time, areRunning: true) }
        if !due.isEmpty { beginChange() }
        for hold in due { try end(hold) }
        return due.count
    }

    private func end(_ hold: HoldTable.Row) throws(DatabaseError) {
        try sequences?.holds?.remove(hold)
        sequences?.touched.add(hold.key)
    }
}
