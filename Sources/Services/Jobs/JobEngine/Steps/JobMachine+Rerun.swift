import Reactor

// A retry from a step (job rule: reruns).

extension JobMachine {
    enum RerunPlan {
        /// `from`: the number of the first step that runs again.
        case forget([StepRow], from: UInt64)
        case refuse(JobRefusal)
    }

    /// Finds the step with this name and all later ones. Notifications stay, because nobody would send them again. Nor
    /// can a rerun begin at one: it may have come before steps that its wait follows.
    func planRerun(of job: JobRow, from name: String) throws(DatabaseError) -> RerunPlan {
        guard job.state != .leased, job.state != .completed || machineVersion >= .overrides,
            job.state.isSettled || machineVersion >= .gates
        else { return .refuse(.conflict) }
        let rows = try steps.all(of: job.id)
        guard try !hasDamagedSteps(job.id), rows.allSatisfy(\.isSound) else { return .refuse(.damagedSteps) }
        let first = rows.first { $0.step.isNamed(name) && !$0.step.isNotification }
        let edited = job.extras.contains(.edited) ? try ForgottenSteps(database, of: job.id).row(name) : nil
        guard let start = [first?.number, edited?.number].compactMap(\.self).min() else { return .refuse(.noSuchStep) }

        let usedEvents = rows.filter { $0.number < start }.compactMap(\.step.event)
        let forgotten = rows.filter { row in
            row.number >= start && !row.step.isNotification
                && (row.step.state == .done || !usedEvents.contains(where: row.step.isNamed))
        }
        // The children exist, and a second spawn would add them again.
        return try includesSpawn(forgotten, of: job) ? .refuse(.rerunsSpawn) : .forget(forgotten, from: start)
    }

    /// Whether one of these steps may have added some of the job's children.
    func includesSpawn(_ rows: [StepRow], of job: JobRow) throws(DatabaseError) -> Bool {
        guard job.extras.contains(.parent), let time = rows.filter(\.step.mayBeSpawn).map(\.step.at).min() else {
            return false
        }
        return try !families.hasSpawnedAll(job, before: time)
    }

    /// The job must not be settled, because then its size would be part of its queue's `settledBytes`.
    func forget(_ rows: [StepRow], from number: UInt64, of job: inout JobRow) throws(DatabaseError) {
        if job.extras.contains(.edited) { try ForgottenSteps(database, of: job.id).delete(from: number) }
        for row in rows {
            try steps.delete(row)
            job.size -= row.step.size
        }
        if try steps.totals(of: job.id).count == 0 { job.extras.remove(.steps) }
        try tables.update(job)
    }
}

extension JobStep {
    private static let spawnPrefix = #"{"count":"#

    static func spawnResult(count: Int) -> [UInt8] { Array("\(spawnPrefix)\(count)}".utf8) }

    /// A spawn has no mark, and other steps can have such a result too.
    fileprivate var mayBeSpawn: Bool {
        guard state == .done, let result else { return false }
        let digits = result.dropFirst(Self.spawnPrefix.utf8.count).dropLast()
        return Int(String(decoding: digits, as: UTF8.self)).map(Self.spawnResult) == result
    }

    fileprivate var isNotification: Bool { state == .notified && events.isEmpty }
}
