package import Reactor

/// Limits on the requests, answers and steps of the job plane.
package enum JobLimits {
    /// Jobs that one entry touches, so that a long purge does not stop its queue (job rule: bounded entries).
    package static let jobsPerEntryMax = 1_000
    /// Rows that a page of a list looks at or returns, so that a filter never reads a whole queue at once
    /// (job rule: pagination).
    package static let rowsPerPageMax = 1_000
    /// Bytes of payloads and errors after which a page of a search ends. It always reads one job.
    package static let searchBytesMax = 1 << 20
    /// Unicode scalars of an error's class or message in a list.
    package static let listedErrorLengthMax = 200
    /// Attempts kept in each job's history.
    package static let attemptsKeptMax = 10
    package static let tagsMax = 10
    /// Steps per job, and the bytes of their names and results together.
    package static let stepsMax = 1_000
    package static let stepBytesMax = 4 << 20
    /// That bound before version 13. It still bounds the results that a job's waits repeat.
    package static let olderStepBytesMax = 1 << 20
    /// The text of a line in a job's log, and its fields.
    package static let logLineBytesMax = 4 << 10
    /// The lines that one request brings at most, and the newest lines that a job keeps at least.
    package static let logBytesMax = 64 << 10
    /// Names that one wait may list.
    package static let eventsMax = 16
    /// Queues per partition.
    package static let queuesMax = 10_000
    package static let schedulesMax = 20_000
    package static let schedulesPerPageMax = 100
    /// A schedule adds two tags to each of its jobs.
    package static let scheduleTagsMax = tagsMax - 2
    /// Applies to a job's plan and to a schedule's payload.
    package static let planBytesMax = 64 << 10
    package static let followUpsMax = 2
    /// Headers per push target.
    package static let headersMax = 100
    /// The highest concurrency limit and rate limit (leases per period) of a queue or a key.
    package static let concurrencyMax = 10_000
    package static let rateMax = 1_000_000_000
    /// After this many failures and waits, a job takes a new place in its key (job rule: places).
    package static let returnsMax = 10
    /// Overrides per queue.
    package static let overridesMax = 100_000
    /// Keys in a page, and the names that one page of a search looks at.
    package static let keysPerPageMax = 100
    static let keysScannedMax = 10_000
    /// Where the count of a key's held jobs stops. Once a page has counted `countedPerPageMax` jobs, the counts of its
    /// other keys stop at `rowsPerPageMax`.
    package static let heldCountedMax = 10_000
    static let countedPerPageMax = 50_000
    package static let priorityMax: UInt8 = 9
    /// The type of the job that `tribe queues push --test` sends.
    package static let pushTestType = "tribe.test"
    package static let typesPerLeaseMax = 1_000
    /// A lease with more types first looks up which of them have ready jobs.
    package static let typesQueriedMax = 100
    package static let queuesPerLeaseMax = 100
    /// The longest queue name, type, key, tag, worker name or search text, in UTF-8 bytes.
    package static let nameBytesMax = 512
    /// The largest result of a job or a step, in bytes of JSON.
    package static let resultBytesMax = 1 << 20
    /// The same for progress and notifications, and for results where a lease has not offered more.
    package static let shortResultBytesMax = 64 << 10
    /// Each part of an error that a worker reports is truncated to this length.
    package static let errorBytesMax = 16 << 10
    /// Bytes of payloads and steps that one lease reads, unless its first job is longer.
    package static let leaseBytesMax = 4 << 20
    /// A job dies after this many expired leases in a row, since those spend no attempt (job rule: lost leases).
    package static let lostLeasesMax = 3
    /// How long a suspect waits while its worker runs another, under version 10 (job rule: poison jobs).
    static let poisonSuspectPause: ClosedRange<Interval> = .seconds(1) ... .seconds(60)
    /// How long the outcome of a request is known (job rule: request ids): longer than any request lives.
    package static let requestMemory = Interval.minutes(2)
    /// How long the repeats of a call by tag are recognised.
    package static let fenceKeptFor = Interval.days(1)
    /// How long dead jobs are kept at least, so that an operator can still retry them (job rule: retention).
    package static let deadKeptFor = Interval.days(30)
    /// A death counts as recent for this long. At most `rowsPerPageMax` are counted.
    package static let recentTime = Interval.minutes(5)
    /// The longest delay of a job: ten years.
    package static let waitMax = Interval.days(3_650)
}
