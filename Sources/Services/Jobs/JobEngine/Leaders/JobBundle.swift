/// Enqueues, or settlements, that go to one partition as one command. A pure value.
///
/// Each would otherwise pay for its own routing, Raft entry and row in `requests`.
package struct JobBundle {
    private var enqueues: [EnqueueRequest] = []
    private var settlements: [Settlement] = []
    /// The number of jobs in each command.
    private var counts: [Int] = []
    private var jobCount = 0
    private var byteCount = 0
    private let bytesMax: Int

    package init(bytesMax: Int = 256 << 10) { self.bytesMax = bytesMax }

    /// Returns false, and changes nothing, if the command cannot join this bundle.
    package mutating func add(_ command: JobCommand) -> Bool {
        let count: Int = jobCount(of: command)
        let bytes: Int = command.byteCount
        guard count > 0, jobCount + count <= JobLimits.jobsPerEntryMax, byteCount + bytes <= bytesMax else {
            return false
        }

        if case .enqueue(let request) = command, settlements.isEmpty {
            enqueues.append(request)
        } else if case .settle(let more) = command, enqueues.isEmpty {
            settlements += more
        } else {
            return false
        }
        counts.append(count)
        jobCount += count
        byteCount += bytes
        return true
    }

    /// Returns zero for a command that cannot be bundled.
    private func jobCount(of command: JobCommand) -> Int {
        if case .settle(let settlements) = command { return settlements.count }
        if case .enqueue(let request) = command { return request.jobs.count }
        return 0
    }

    package var command: JobCommand {
        enqueues.isEmpty ? .settle(settlements) : enqueues.count == 1 ? .enqueue(enqueues[0]) : .many(enqueues)
    }

    /// Returns an answer for each command, in the order of `add`. A refusal applies to all of them.
    package func split(_ answer: JobAnswer) -> [JobAnswer] {
        if case .many(let answers) = answer, answers.count == counts.count { return answers }
        guard case .settled(let all) = answer, all.count == jobCount else { return counts.map { _ in answer } }
        var rest = all[...]
        return counts.map { count in
            defer { rest = rest.dropFirst(count) }
            return .settled(Array(rest.prefix(count)))
        }
    }
}
