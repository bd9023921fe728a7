import Reactor

extension JobMachine {
    /// A page ends early once it has read `JobLimits.searchBytesMax`, so that writes never wait long behind it.
    func search(_ search: JobSearch) throws(DatabaseError) -> JobAnswer {
        let filter = search.filter
        let text = search.text.map(SearchText.init)
        let limit = min(max(search.limit, 1), JobLimits.rowsPerPageMax)
        let rowsMax = filter.isOneRange && text == nil ? limit : JobLimits.rowsPerPageMax
        let positions = try positions(filter, after: search.position, max: rowsMax)

        var found = [FoundJob]()
        var bytesRead = 0
        for position in positions {
            let job = try namedJob(position.id)
            var summary = try summary(of: job)
            if filter.key != nil { summary.keyRank = position.rank }
            guard filter.admits(summary) else { continue }
            if try contains(job, text, &bytesRead) {
                found.append(FoundJob(summary, lastError: try lastError(of: job, &bytesRead)))
            }
            if found.count == limit || bytesRead >= JobLimits.searchBytesMax { return .found(found, next: position) }
        }
        return .found(found, next: positions.count == rowsMax ? positions.last : nil)
    }

    private func contains(_ job: JobRow, _ text: SearchText?, _ bytesRead: inout Int) throws(DatabaseError) -> Bool {
        guard let text else { return true }
        let payload = try tables.payload(of: job.id) ?? []
        bytesRead += payload.count
        if case let json = job.json(of: payload), text.occurs(inJSON: json.span) {
            let plan = try automation.plan(of: job)
            bytesRead += plan?.bytes.count ?? 0
            // A match would give away a body that no route shows.
            if plan?.message?.isRedacted != true { return true }
        }
        guard job.extras.contains(.attempts) else { return false }
        let errors = try notes.attempts(of: job.id).compactMap(\.error)
        bytesRead += errors.reduce(0) { $0 + $1.textBytes }
        return errors.contains { text.occurs(in: $0.kind) || text.occurs(in: $0.message) || text.occurs(in: $0.detail) }
    }

    func lastError(of job: JobRow, _ bytesRead: inout Int) throws(DatabaseError) -> JobError? {
        guard job.state == .dead || job.state == .retrying, let attempt = try notes.lastFailure(of: job.id) else {
            return nil
        }
        guard let error = attempt.error else { return JobError(kind: "lost", message: "Its lease expired.") }
        bytesRead += error.textBytes
        return JobError(kind: Self.shortened(error.kind), message: Self.shortened(error.message))
    }

    static func shortened(_ text: String) -> String {
        let start = text.unicodeScalars.prefix(JobLimits.listedErrorLengthMax)
        return start.endIndex == text.endIndex ? text : String(start) + "…"
    }
}

extension JobError {
    fileprivate var textBytes: Int { kind.utf8.count + message.utf8.count + detail.utf8.count }
}
