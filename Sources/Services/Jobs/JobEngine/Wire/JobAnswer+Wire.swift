package import Cluster
import Reactor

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
        // Only an upgraded partition answers with these, so the node that asks knows them (job rule: machine versions).
        case jobWithPlan = 10
        case queuesWithRules = 11
        case schedules = 12
        case timings = 13
        case key = 14
        case found = 15
        case runTimes = 16
        case durable = 17
        case many = 18
        case steps = 19
        case stepsWithEvents = 20
        case parent = 21
        case leftovers = 22
        /// A deadline, and then one of the three kinds of job.
        case expiringJob = 23
        case leasedWithTerms = 24
        case redriven = 25
        case sequences = 26
        case schedulesWithCounts = 27
        case fence = 28
        case edited = 29
        /// An `EditHistory`, and then one of the four kinds of job.
        case editedJob = 30
        case keys = 31
        /// One of the two kinds of queues, and then what each says of its held jobs.
        case queuesWithHeld = 32
        case log = 33
    }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: byteCount)
        write(to: &writer)
        return writer.bytes
    }

    /// The approximate encoded size.
    package var byteCount: Int {
        switch self {
        case .leased(let jobs): jobs.reduce(256) { $0 + 256 + $1.payload.count }
        case .job(let details): 1_024 + details.payload.count + (details.result?.count ?? 0)
        case .filePart(let part): 256 + part.bytes.count
        case .durable(let answer): answer.chunks.reduce(256) { $0 + 20 + $1.bytes.count }
        case .edited(_, let undo): 1_024 + (undo.json?.count ?? 0)
        case .many(let answers): 256 + 32 * answers.count
        case .steps(let steps): steps.reduce(256) { $0 + 32 + $1.size }
        default: 256
        }
    }

    package func write(to writer: inout WireWriter) {
        writer.append(Self.format)
        switch self {
        case .enqueued(let jobs): Self.write(jobs, to: &writer)
        case .leased(let jobs): Self.write(jobs, to: &writer)
        case .settled(let outcomes):
            writer.append(Kind.settled.rawValue)
            writer.append(list: outcomes) { $1.write(to: &$0) }
        case .job(let details): Self.write(details, to: &writer)
        case .leftovers(let leftovers):
            writer.append(Kind.leftovers.rawValue)
            leftovers.write(to: &writer)
        case .jobs(let jobs, let next):
            writer.append(Kind.jobs.rawValue)
            writer.append(list: jobs) { $1.write(to: &$0) }
            writer.append(optional: next) { $1.write(to: &$0) }
        case .queues(let queues): Self.write(queues, to: &writer)
        case .redriven(let count, let superseded, let hasMore):
            writer.append(Kind.redriven.rawValue)
            for number in [count, superseded] { writer.append(count: number) }
            writer.append(hasMore)
        case .changed(let count, let hasMore):
            writer.append(Kind.changed.rawValue)
            writer.append(count: count)
            writer.append(hasMore)
        case .refused(let refusal):
            writer.append(Kind.refused.rawValue)
            writer.append(refusal.rawValue)
        case .filePart(let part): Self.write(part, to: &writer)
        case .schedules(let schedules): Self.write(schedules, to: &writer)
        case .timings(let timings):
            writer.append(Kind.timings.rawValue)
            writer.append(list: timings) { $1.write(to: &$0) }
        case .key(let figures): Self.write(figures, to: &writer)
        case .found(let jobs, let next):
            writer.append(Kind.found.rawValue)
            writer.append(list: jobs) { $1.write(to: &$0) }
            writer.append(optional: next) { $1.write(to: &$0) }
        case .runTimes(let types):
            writer.append(Kind.runTimes.rawValue)
            writer.append(list: types) { $1.write(to: &$0) }
        case .durable(let answer):
            writer.append(Kind.durable.rawValue)
            answer.write(to: &writer)
        case .many(let answers):
            writer.append(Kind.many.rawValue)
            writer.append(list: answers) { $1.write(to: &$0) }
        case .steps(let steps): Self.write(steps, to: &writer)
        case .sequences(let overview):
            writer.append(Kind.sequences.rawValue)
            overview.write(to: &writer)
        case .edited(let count, let undo):
            writer.append(Kind.edited.rawValue)
            writer.append(count: count)
            undo.write(to: &writer)
        case .keys(let page):
            writer.append(Kind.keys.rawValue)
            page.write(to: &writer)
        case .log(let page):
            writer.append(Kind.log.rawValue)
            page.write(to: &writer)
        case .fence(let id):
            writer.append(Kind.fence.rawValue)
            writer.append(id.rawValue)
        }
    }

    private static func write(_ jobs: [Enqueued], to writer: inout WireWriter) {
        writer.append(Kind.enqueued.rawValue)
        writer.append(list: jobs) { writer, job in
            writer.append(job.id.rawValue)
            writer.append(job.isDuplicate)
        }
    }

    private static func write(_ part: JobFilePart, to writer: inout WireWriter) {
        writer.append(Kind.filePart.rawValue)
        writer.append(part.size)
        for count in [part.queues] + part.counts { writer.append(count: count) }
        writer.append(data: part.bytes)
    }

    private static func write(_ jobs: [LeasedJob], to writer: inout WireWriter) {
        let hasTerms = jobs.contains { $0.terms != LeasedJob.Terms() }
        writer.append((hasTerms ? Kind.leasedWithTerms : .leased).rawValue)
        writer.append(list: jobs) { $1.write(to: &$0) }
        for job in jobs where hasTerms { job.terms.write(to: &writer) }
    }

    private static func readJobsWithTerms(_ reader: inout WireReader) throws(WireError) -> [LeasedJob] {
        var jobs = try reader.list(max: JobLimits.jobsPerEntryMax, LeasedJob.init(reading:))
        for index in jobs.indices { jobs[index].terms = try LeasedJob.Terms(reading: &reader) }
        guard jobs.contains(where: { $0.terms != LeasedJob.Terms() }) else { throw .invalid }
        return jobs
    }

    private static func write(_ schedules: [ScheduleDetails], to writer: inout WireWriter) {
        let hasCounts = schedules.contains { $0.storedAt != nil }
        writer.append((hasCounts ? Kind.schedulesWithCounts : .schedules).rawValue)
        writer.append(list: schedules) { $1.write(to: &$0) }
        for schedule in schedules where hasCounts {
            writer.append(schedule.storedAt ?? .zero)
            writer.append(count: schedule.joinedTicks)
        }
    }

    private static func readSchedules(_ kind: Kind, _ reader: inout WireReader) throws(WireError) -> [ScheduleDetails] {
        var schedules = try reader.list(max: JobLimits.schedulesPerPageMax, ScheduleDetails.init(reading:))
        guard kind == .schedules || !schedules.isEmpty else { throw .invalid }
        for index in schedules.indices where kind == .schedulesWithCounts {
            schedules[index].storedAt = try reader.time()
            schedules[index].joinedTicks = try reader.count()
        }
        return schedules
    }

    private static func write(_ figures: KeyFigures, to writer: inout WireWriter) {
        writer.append(Kind.key.rawValue)
        figures.limit.write(to: &writer)
        for count in [figures.running, figures.waiting, figures.recent] { writer.append(count: count) }
    }

    private static func write(_ queues: [QueueFigures], to writer: inout WireWriter) {
        let hasHeld = queues.contains { $0.hasUnpausedHeld != nil }
        if hasHeld { writer.append(Kind.queuesWithHeld.rawValue) }
        let hasRules = queues.contains { $0.setup != nil }
        writer.append((hasRules ? Kind.queuesWithRules : .queues).rawValue)
        writer.append(list: queues) { $1.write(to: &$0) }
        for queue in queues where hasRules { writer.append(optional: queue.setup) { $1.write(to: &$0) } }
        for queue in queues where hasHeld { writer.append(optional: queue.hasUnpausedHeld) { $0.append($1) } }
    }

    private static func readQueues(_ first: Kind, _ reader: inout WireReader) throws(WireError) -> [QueueFigures] {
        let kind = first == .queuesWithHeld ? try reader.word() : first
        var queues = try reader.list(max: JobLimits.queuesMax, QueueFigures.init(reading:))
        for index in queues.indices where kind == .queuesWithRules {
            queues[index].setup = try reader.optional(QueueSetup.init(reading:))
        }
        for index in queues.indices where first == .queuesWithHeld {
            queues[index].hasUnpausedHeld = try reader.optional { reader throws(WireError) in try reader.flag() }
        }

        guard kind == .queues || queues.contains(where: { $0.setup != nil }),
            first != .queuesWithHeld || queues.contains(where: { $0.hasUnpausedHeld != nil })
        else { throw .invalid }
        return queues
    }

    private static func write(_ details: JobDetails, to writer: inout WireWriter) {
        if let edits = details.edits {
            writer.append(Kind.editedJob.rawValue)
            edits.write(to: &writer)
        }
        if let startBy = details.startBy {
            writer.append(Kind.expiringJob.rawValue)
            writer.append(startBy)
        }
        writer.append((details.children != nil ? Kind.parent : details.plan == nil ? .job : .jobWithPlan).rawValue)
        details.write(to: &writer)
        if let children = details.children {
            children.write(to: &writer)
            writer.append(details.plan != nil)
        }
        details.plan?.write(to: &writer)
    }

    private static func readDetails(_ kind: Kind, _ reader: inout WireReader) throws(WireError) -> JobDetails {
        var kind = kind
        let edits = kind == .editedJob ? try EditHistory(reading: &reader) : nil
        if edits != nil { kind = try reader.word() }
        let startBy = kind == .expiringJob ? try reader.time() : nil
        if startBy != nil { kind = try reader.word() }
        guard [.job, .jobWithPlan, .parent].contains(kind) else { throw .invalid }

        var details = try JobDetails(reading: &reader)
        details.edits = edits
        details.startBy = startBy
        if kind == .parent { details.children = try ChildCounts(reading: &reader) }
        let hasPlan = kind == .parent ? try reader.flag() : kind == .jobWithPlan
        if hasPlan { details.plan = try JobPlan(reading: &reader) }
        return details
    }

    private static func write(_ steps: [JobStep], to writer: inout WireWriter) {
        let hasEvents = steps.contains { !$0.events.isEmpty }
        writer.append((hasEvents ? Kind.stepsWithEvents : .steps).rawValue)
        writer.append(list: steps) { $1.write(to: &$0) }
        for step in steps where hasEvents { step.writeEvents(to: &writer) }
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        try self.init(reading: &reader, isPart: false)
        try reader.finish()
    }

    private init(reading reader: inout WireReader, isPart: Bool) throws(WireError) {
        guard try reader.number(UInt8.self) == Self.format else { throw .invalid }
        let kind = try reader.word(Kind.self)
        let jobsMax = JobLimits.jobsPerEntryMax
        guard !isPart || kind == .enqueued || kind == .refused else { throw .invalid }
        switch kind {
        case .enqueued:
            self = .enqueued(
                try reader.list(max: jobsMax) { reader throws(WireError) in
                    Enqueued(id: try reader.jobID(), isDuplicate: try reader.flag())
                })
        case .leased: self = .leased(try reader.list(max: jobsMax, LeasedJob.init(reading:)))
        case .leasedWithTerms: self = .leased(try Self.readJobsWithTerms(&reader))
        case .redriven:
            self = .redriven(count: try reader.count(), superseded: try reader.count(), hasMore: try reader.flag())
        case .settled: self = .settled(try reader.list(max: jobsMax, Settled.init(reading:)))
        case .leftovers: self = .leftovers(try QueueLeftovers(reading: &reader))
        case .job, .jobWithPlan, .parent, .expiringJob, .editedJob: self = .job(try Self.readDetails(kind, &reader))
        case .edited: self = .edited(count: try reader.count(), undo: try JobEdit.Change(reading: &reader))
        case .jobs:
            let jobs = try reader.list(max: JobLimits.rowsPerPageMax, JobSummary.init(reading:))
            self = .jobs(jobs, next: try reader.optional(JobPosition.init(reading:)))
        case .queues, .queuesWithRules, .queuesWithHeld: self = .queues(try Self.readQueues(kind, &reader))
        case .changed: self = .changed(count: try reader.count(), hasMore: try reader.flag())
        case .refused: self = .refused(try reader.word())
        case .filePart:
            var part = JobFilePart()
            part.size = try reader.number()
            part.queues = try reader.count()
            for state in part.counts.indices { part.counts[state] = try reader.count() }
            part.bytes = try reader.data()
            self = .filePart(part)
        case .schedules, .schedulesWithCounts: self = .schedules(try Self.readSchedules(kind, &reader))
        case .timings: self = .timings(try reader.list(max: jobsMax, ScheduleTiming.init(reading:)))
        case .key:
            self = .key(
                KeyFigures(
                    limit: try JobLimit(reading: &reader), running: try reader.count(), waiting: try reader.count(),
                    recent: try reader.count()))
        case .found:
            let jobs = try reader.list(max: JobLimits.rowsPerPageMax, FoundJob.init(reading:))
            self = .found(jobs, next: try reader.optional(JobPosition.init(reading:)))
        case .runTimes: self = .runTimes(try reader.list(max: JobLimits.rowsPerPageMax, RunTimes.init(reading:)))
        case .sequences: self = .sequences(try SequenceOverview(reading: &reader))
        case .fence: self = .fence(try reader.jobID())
        case .log: self = .log(try LinePage(reading: &reader))
        case .keys: self = .keys(try KeyPage(reading: &reader))
        case .durable: self = .durable(try DurableLogAnswer(reading: &reader))
        case .steps: self = .steps(try reader.list(max: JobLimits.stepsMax, JobStep.init(reading:)))
        case .stepsWithEvents:
            var steps = try reader.list(max: JobLimits.stepsMax, JobStep.init(reading:))
            for index in steps.indices { try steps[index].readEvents(&reader) }
            guard steps.contains(where: { !$0.events.isEmpty }) else { throw .invalid }
            self = .steps(steps)
        case .many:
            self = .many(
                try reader.list(max: jobsMax) { reader throws(WireError) in try Self(reading: &reader, isPart: true) })
        }
    }
}
