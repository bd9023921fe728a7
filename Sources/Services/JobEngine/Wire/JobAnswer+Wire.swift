package import Cluster

/// An answer as it goes from node to node:
///
///     answer  format 1 | kind 1 | fields
extension JobAnswer {
    private static let format: UInt8 = 1

    private enum Kind: UInt8 {
        case enqueued = 1
        case leased = 2
        case settled = 3
        case job = 4
        case jobs = 5
        case queues = 6
        case changed = 7
        case refused = 8
        case filePart = 9
    }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: byteCount)
        write(to: &writer)
        return writer.bytes
    }

    /// About how many bytes it takes.
    package var byteCount: Int {
        switch self {
        case .leased(let jobs): jobs.reduce(256) { $0 + 256 + $1.payload.count }
        case .job(let details): 1_024 + details.payload.count
        case .filePart(let part): 256 + part.bytes.count
        default: 256
        }
    }

    package func write(to writer: inout WireWriter) {
        writer.append(Self.format)
        switch self {
        case .enqueued(let jobs):
            writer.append(Kind.enqueued.rawValue)
            writer.append(list: jobs) { writer, job in
                writer.append(job.id.rawValue)
                writer.append(job.isDuplicate)
            }
        case .leased(let jobs):
            writer.append(Kind.leased.rawValue)
            writer.append(list: jobs) { $1.write(to: &$0) }
        case .settled(let outcomes):
            writer.append(Kind.settled.rawValue)
            writer.append(list: outcomes) { $1.write(to: &$0) }
        case .job(let details):
            writer.append(Kind.job.rawValue)
            details.write(to: &writer)
        case .jobs(let jobs, let next):
            writer.append(Kind.jobs.rawValue)
            writer.append(list: jobs) { $1.write(to: &$0) }
            writer.append(optional: next) { $1.write(to: &$0) }
        case .queues(let queues):
            writer.append(Kind.queues.rawValue)
            writer.append(list: queues) { $1.write(to: &$0) }
        case .changed(let count, let hasMore):
            writer.append(Kind.changed.rawValue)
            writer.append(count: count)
            writer.append(hasMore)
        case .refused(let refusal):
            writer.append(Kind.refused.rawValue)
            writer.append(refusal.rawValue)
        case .filePart(let part):
            writer.append(Kind.filePart.rawValue)
            writer.append(part.size)
            for count in [part.queues] + part.counts { writer.append(count: count) }
            writer.append(data: part.bytes)
        }
    }

    package init(reading bytes: Span<UInt8>) throws(WireFault) {
        var reader = WireReader(bytes)
        guard try reader.number(UInt8.self) == Self.format else { throw .invalid }
        switch try reader.word(Kind.self) {
        case .enqueued:
            self = .enqueued(
                try reader.list(max: JobLimits.jobsPerEntryMax) { reader throws(WireFault) in
                    Enqueued(id: try reader.jobID(), isDuplicate: try reader.flag())
                })
        case .leased:
            self = .leased(
                try reader.list(max: JobLimits.jobsPerEntryMax) { reader throws(WireFault) in
                    try LeasedJob(reading: &reader)
                })
        case .settled:
            self = .settled(
                try reader.list(max: JobLimits.jobsPerEntryMax) { reader throws(WireFault) in
                    try Settled(reading: &reader)
                })
        case .job: self = .job(try JobDetails(reading: &reader))
        case .jobs:
            let jobs = try reader.list(max: JobLimits.rowsPerPageMax) { reader throws(WireFault) in
                try JobSummary(reading: &reader)
            }
            let next = try reader.optional { reader throws(WireFault) in try JobPosition(reading: &reader) }
            self = .jobs(jobs, next: next)
        case .queues:
            self = .queues(
                try reader.list(max: JobLimits.queuesMax) { reader throws(WireFault) in
                    try QueueFigures(reading: &reader)
                })
        case .changed: self = .changed(count: try reader.count(), hasMore: try reader.flag())
        case .refused: self = .refused(try reader.word())
        case .filePart:
            var part = JobFilePart()
            (part.size, part.queues) = (try reader.number(), try reader.count())
            for state in part.counts.indices { part.counts[state] = try reader.count() }
            part.bytes = try reader.data()
            self = .filePart(part)
        }
        try reader.finish()
    }
}
