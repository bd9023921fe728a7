import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport
import Testing

/// A store on a loop of its own, asked from the test's thread.
final class TestJobStore: @unchecked Sendable {
    // `store` and `onReady` are touched on the loop only.

    let loop: EventLoop
    private var store: JobStore!
    private var onReady: ((JobStore) -> Void)?
    let ready = Monitor<[ReadyJobs]>([])
    /// Why it has ended; `.some(nil)`: it was closed.
    let end = Monitor<JobStoreError??>(nil)

    static let partition = JobPartitionID(rawValue: 7)

    /// Returns when it leads, or has ended.
    init(
        _ path: String? = nil, _ settings: JobStoreSettings = JobStoreSettings(), _ purpose: JobOpening.Purpose = .found
    ) throws {
        loop = try EventLoop(index: 0)
        let opened = Monitor<JobStoreError??>(nil)
        loop.execute { [self] in
            JobStore.open(Self.opening(path, purpose), settings, drafts: RedoPreallocator(loop: loop), loop: loop) {
                [self] result in
                if case .failure(let fault) = result { return opened.withLock { $0 = fault } }
                store = try? result.get()
                store.start { [self] event in
                    if case .ready(let jobs) = event { ready.withLock { $0 += jobs } }
                    if case .ready = event { onReady.take()?(store) }
                    if case .ended(let fault) = event { end.withLock { $0 = .some(fault) } }
                    if store.raft.isSettled || end.now != nil { opened.withLock { $0 = .some(nil) } }
                }
            }
        }
        #expect(opened.wait { $0 != nil })
        guard let fault = opened.now ?? nil else { return }
        loop.stopAndJoin()
        throw fault
    }

    static func opening(_ path: String?, _ purpose: JobOpening.Purpose) -> JobOpening {
        let own = RaftMember(id: NodeID("n1")!, uid: NodeUID(high: 1, low: 1))
        return JobOpening(purpose, path.map(JobFile.init), partition, logID: 1, own: own)
    }

    func submit(_ command: JobCommand, id: WriteID? = nil) -> JobAnswer? {
        answers { $0.submit(command, id: id, completion: $1) }
    }

    func ask(_ query: JobQuery) -> JobAnswer? { answers { $0.submitQuery(query, completion: $1) } }

    /// Sends without waiting; `answers` gets what comes.
    func send(_ command: JobCommand, id: WriteID? = nil, to answers: Monitor<[JobAnswer?]>) {
        loop.execute { [self] in store.submit(command, id: id) { answer in answers.withLock { $0.append(answer) } } }
    }

    /// Enqueues while one worker waits for the queue, and returns what its early lease finds.
    func leaseEarly(behind request: EnqueueRequest) -> JobAnswer? {
        answers { [self] store, completion in
            onReady = { $0.submit(.lease(LeaseRequest(queues: [request.queue])), id: nil, completion: completion) }
            store.submit(.enqueue(request), id: nil, guessing: { _ in true }, completion: { _ in })
            if onReady.take() != nil { completion(nil) }
        }
    }

    private func answers(_ ask: @escaping @Sendable (JobStore, @escaping JobStore.Completion) -> Void) -> JobAnswer? {
        let answer = Monitor<JobAnswer??>(nil)
        loop.execute { [self] in ask(store) { reply in answer.withLock { $0 = .some(reply) } } }
        #expect(answer.wait { $0 != nil })
        return answer.now!
    }

    var statistics: JobStoreStatistics { loop.wait { [self] in store.statistics } }

    func close() {
        loop.wait { [self] in store.close() }
        #expect(end.wait { $0 != nil })
        loop.stopAndJoin()
    }

    // MARK: Shorter forms

    func enqueue(_ jobs: NewJob..., queue: String = "mail") -> [Enqueued] {
        guard case .enqueued(let all) = submit(.enqueue(EnqueueRequest(queue: queue, jobs: jobs))) else { return [] }
        return all
    }

    func lease(_ max: Int = 1, queue: String = "mail") -> [LeasedJob] {
        var request = LeaseRequest(queues: [queue])
        request.max = max
        guard case .leased(let jobs) = submit(.lease(request)) else { return [] }
        return jobs
    }

    func settle(_ job: LeasedJob, _ outcome: Settlement.Outcome) -> Settled? {
        guard case .settled(let all) = submit(.settle([Settlement(id: job.id, token: job.token, outcome: outcome)]))
        else { return nil }
        return all.first
    }

    func state(_ id: JobID) -> JobState? {
        guard case .job(let details) = ask(.job(id)) else { return nil }
        return details.summary.state
    }
}

/// A folder for the files of one test.
func withTemporaryFolder(_ body: (String) throws -> Void) throws {
    let folder = try HostFile.makeTemporaryFolder(prefix: "tribe-jobs-")
    defer { HostFile.removeFolder(folder) }
    try body(folder)
}

extension NewJob {
    static func make(_ type: String = "send", _ payload: String = "{}", _ change: (inout NewJob) -> Void = { _ in })
        -> NewJob
    {
        var job = NewJob(type: type, payload: Array(payload.utf8))
        change(&job)
        return job
    }
}
