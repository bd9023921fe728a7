import JobEngine
import TestSupport

/// The part of `JobWatch` about parents, children and debounced jobs. Each answer leads to a client's next command.
struct FamilyWatch {
    /// The parents that were told to wait, with the tokens of those runs.
    private var parked: [JobID: JobToken] = [:]
    private var joined: Set<JobID> = []
    private var children: [JobID: Set<JobID>] = [:]
    private var lastPayloads: [[UInt8]] = []

    private static let childCount = 2
    private static let burstLength: UInt8 = 3

    /// A parent, the start of a burst of debounced enqueues, or a queue that is there only to be deleted.
    static func opening(_ serial: UInt64) -> JobCommand {
        switch serial % 3 {
        case 0:
            .enqueue(
                EnqueueRequest(queue: "q", jobs: [NewJob(type: "parent", payload: serial.littleEndianBytes + [0])]))
        case 1: debounced(serial.littleEndianBytes + [1])
        default: .configure(queue: "typo \(serial % 2)", QueueChange())
        }
    }

    private static func debounced(_ payload: [UInt8]) -> JobCommand {
        var job = NewJob(type: "debounced", payload: payload)
        job.start = .after(200)
        job.unique = UniqueKey(
            key: "\(payload.dropLast())", until: payload[0] % 2 == 0 ? .replaced : .debounced(max: 500))
        return .enqueue(EnqueueRequest(queue: "q", jobs: [job]))
    }

    /// The payloads are the same in each run, so `JobWatch` notices a child that is added twice.
    static func spawn(_ parent: LeasedJob) -> JobCommand {
        let jobs = (0..<childCount).map {
            NewJob(type: "child", payload: [1, UInt8($0)] + parent.id.rawValue.littleEndianBytes)
        }
        return .step(StepRequest(id: parent.id, name: "pay", .spawn(parent.token, jobs: jobs, queue: nil)))
    }

    mutating func next(after job: NewJob) -> JobCommand? {
        guard job.isDebounced, let number = job.payload.last else { return nil }
        guard number == Self.burstLength else { return Self.debounced(job.payload.dropLast() + [number + 1]) }
        lastPayloads.append(job.payload)
        return nil
    }

    mutating func next(after request: StepRequest, _ step: JobStep) -> JobCommand? {
        switch request.action {
        case .spawn(let token, _, _):
            let wait = StepRequest.Action.wait(token, until: .after(JobLimits.waitMax))
            return .step(StepRequest(id: request.id, name: "paid", wait, events: JobStep.joinEvents))
        case .wait(let token, _) where step.state == .waiting: parked[request.id] = token
        case .wait(let token, _):
            if step.state == .notified { joined.insert(request.id) }
            return .settle([Settlement(id: request.id, token: token, outcome: .complete(result: nil))])
        case .save, .notify: break
        }
        return nil
    }

    /// Returns false for a child whose parent has been told that all have finished.
    mutating func noteLease(of job: LeasedJob) -> Bool {
        guard let tag = job.tags.last, let parent = JobID(String(tag.dropFirst("parent:".count))) else { return true }
        children[parent, default: []].insert(job.id)
        return !joined.contains(parent)
    }

    /// The parents that have not run again, although all their children have completed.
    func sleepers(completed: Set<JobID>, tokens: [JobID: JobToken]) -> [JobID] {
        parked.filter { tokens[$0] == $1 && children[$0]?.intersection(completed).count == Self.childCount }.keys
            .sorted()
    }

    func lostPayloads(delivered: [[UInt8]: JobID]) -> [[UInt8]] { lastPayloads.filter { delivered[$0] == nil } }
}
