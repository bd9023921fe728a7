import Reactor

/// Decides who runs next in one queue (job rules: job order, limits, admission, ordered queues, fair turns). A pure
/// value, made for one moment.
///
/// A job has *started* once it has had a lease. In an ordered queue it then keeps its slot until it ends: it waits as
/// `retrying`, and returns with `JobRank.front`. Files before version 7 give it only its old place in the line.
struct Turns {
    private let isOrdered: Bool
    /// The file has version 7 or later.
    private let isStrict: Bool
    /// Slots that no leased job has, nor a retrying one of an ordered queue. Below zero after a limit was lowered.
    private let slots: Int
    /// Leases that the rate still allows.
    private let rateRoom: Int

    /// A queue without rules.
    init(isStrict: Bool) {
        self.isStrict = isStrict
        isOrdered = false
        slots = .max
        rateRoom = .max
    }

    init(_ rules: QueueRules, _ window: RateWindow, counts: QueueRow, isStrict: Bool, at time: WallTime) {
        self.isStrict = isStrict
        isOrdered = rules.isOrdered
        let limit = rules.effectiveLimit
        let running = counts[.leased] + (isOrdered ? counts[.retrying] : 0)
        slots = limit.concurrency.map { $0 - running } ?? .max
        rateRoom = limit.rate.map { $0.count - window.used(at: time) } ?? .max
    }

    // MARK: Room

    /// Whether ready and held jobs at the front occupy slots.
    private var reservesSlots: Bool { isOrdered && isStrict }

    /// The most jobs at the front that are worth counting for a lease.
    var frontCountMax: Int { reservesSlots ? freeSlots ?? .max : 0 }

    /// Nil without a concurrency.
    var freeSlots: Int? { slots == .max ? nil : max(0, slots) }

    /// How many more leases the queue may have now, if jobs at the front take them.
    var room: Int { max(0, min(slots, rateRoom)) }

    /// Whether the concurrency lets a job of this rank run, whatever the rate.
    func hasSlot(rank: UInt64, frontCount: Int) -> Bool {
        slots > (rank == JobRank.front.milliseconds ? 0 : frontCount)
    }

    /// Whether other jobs may be waiting for this one to leave its state.
    func mayHoldUpOthers(_ job: JobRow) -> Bool {
        guard freeSlots != nil else { return false }
        return job.state == .leased || job.state == .retrying || (isOrdered && job.state == .ready)
            || (reservesSlots && job.rank == JobRank.front.milliseconds)
    }

    // MARK: The line of ready jobs

    /// Tells which ready jobs may start, for a worker that sees only those of its own types.
    enum Line {
        case open
        /// Jobs at the front keep their slots, which leaves `spare` for the others.
        case reserved(spare: Int)
        /// Only the queue's ready jobs up to this one, whatever their types. Nil admits none.
        case through(JobPosition?)

        /// `ready` is sorted by rank.
        func eligible(_ ready: [JobPosition]) -> [JobPosition] {
            switch self {
            case .open: ready
            case .reserved(let spare):
                Array(ready.prefix(ready.count { $0.rank == JobRank.front.milliseconds } + spare))
            case .through(nil): []
            case .through(let last?): Array(ready.prefix { ($0.rank, $0.id) <= (last.rank, last.id) })
            }
        }
    }

    /// How many of the first ready jobs may start, if types must not overtake each other.
    var lineLength: Int? { isOrdered ? freeSlots.map { min($0, JobLimits.jobsPerEntryMax) } : nil }

    /// - Parameter first: the queue's first `lineLength` ready jobs. Nil lets types overtake each other.
    func line(frontCount: Int, first: [JobPosition]? = nil) -> Line {
        let line: Line = frontCount > 0 ? .reserved(spare: max(0, slots - frontCount)) : .open
        return first.map { .through(line.eligible($0).last) } ?? line
    }

    // MARK: Returning jobs

    /// The state of a job that is released until later.
    var parkedState: JobState { isOrdered ? .retrying : .scheduled }

    /// The state and rank of a job that may run from `time` on. A job with a key is held until that has room.
    func place(for job: JobRow, at time: WallTime) -> (state: JobState, rank: UInt64) {
        var time = time
        if isOrdered, job.token.rawValue != 0 {
            // A settled job is being restarted, and has given up its slot.
            time = isStrict && !job.state.isSettled ? JobRank.front : min(time, job.enqueuedAt)
        }
        return job.extras.contains(.limit)
            ? (.held, time.milliseconds) : (.ready, JobRank.ready(job.head.priority, at: time))
    }

    // MARK: Keys and workers

    /// How many held jobs a key with so much room admits. Those at the front do not wait for the key's ready jobs,
    /// which may in turn be waiting for them.
    func admissions(room: Int, ready: Int, heldAtFront: Int) -> Int {
        max(room - ready, isStrict ? min(room, heldAtFront) : 0)
    }

    /// The first ready job of a type.
    struct First {
        let type: String
        let job: JobPosition
        /// The earliest turn of the type's jobs. Nil if its first job has no key.
        var turn: UInt64?
    }

    /// The order in which the workers of these types are woken: that of their first jobs. Types with a turn then swap
    /// places among themselves, since a backlog always has the oldest job.
    static func wakeOrder(_ firsts: [First]) -> [String] {
        let inLine = firsts.sorted { $0.job.precedes($1.job) }
        var inTurn = inLine.filter { $0.turn != nil }.sorted { $0.turn ?? 0 < $1.turn ?? 0 }[...]
        return inLine.map { $0.turn == nil ? $0.type : inTurn.removeFirst().type }
    }
}
