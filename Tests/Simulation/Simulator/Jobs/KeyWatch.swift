import JobEngine
import Reactor
import TestSupport

/// Customers whose jobs have costs, and an operator who pauses one and changes its numbers.
struct KeyWatch {
    static let type = "weighed"

    private static let queue = "q"
    private static let key = "customer"
    private static let rate = JobRate(count: 20, per: 1_000)

    private var isPaused = false
    /// The changes that it has seen. A repeated request gets its old answer, and changes nothing.
    private var seen: Set<KeyPage> = []
    /// The starts of the key, by the time of the log.
    private var starts: [(time: WallTime, cost: Int)] = []

    /// Three jobs of one cost. Its first byte keeps the worker from saving steps, and its second is the cost.
    static func opening(_ serial: UInt64) -> JobCommand {
        let cost = UInt8([1, 6, 13][Int(serial % 3)])
        let jobs = (0..<3).map { (index: UInt8) in
            var job = NewJob(type: type, payload: [1, cost, index] + serial.littleEndianBytes)
            job.plan = JobPlan()
            job.plan?.limit = KeyLimit(key: key, JobLimit(concurrency: 2, rate: rate), cost: Int(cost))
            return job
        }
        return .enqueue(EnqueueRequest(queue: queue, jobs: jobs))
    }

    static func change(isPaused: Bool, _ serial: UInt64) -> JobCommand {
        var change = KeyChange(queue: queue, key: key, [.concurrency, .pause])
        change.limit.concurrency = 2 + Int(serial % 4)
        change.isPaused = isPaused
        return .setKey(change)
    }

    /// Call it for each answer of the log, in order.
    mutating func note(_ answer: JobAnswer) {
        guard case .keys(let page) = answer, page.isChanged, seen.insert(page).inserted else { return }
        isPaused = page.keys.first?.override?.isPaused == true
    }

    /// Returns what is wrong with a new lease that began at `time`, if anything.
    mutating func objection(toLeaseOf job: LeasedJob, at time: WallTime) -> String? {
        guard job.type == Self.type else { return nil }
        if isPaused { return "starts while its key is paused" }
        starts = starts.filter { $0.time + Self.rate.per > time } + [(time, Int(job.payload[1]))]
        let spent = starts.reduce(0) { $0 + $1.cost }
        return spent > Self.rate.count ? "makes its key spend \(spent)" : nil
    }

    /// A rewind clears the windows of all rates.
    mutating func forgetStarts() { starts = [] }
}
