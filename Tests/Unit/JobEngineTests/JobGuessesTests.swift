import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Job rule: early leases.
struct JobGuessesTests {
    private func ready(_ type: String, _ count: Int) -> ReadyJobs { ReadyJobs(queue: "mail", type: type, count: count) }

    @Test func onlyAwaitedJobsThatAreDueAndHaveNoKeyAreGuessed() {
        var limited = JobPlan()
        limited.limit = KeyLimit(key: "k", JobLimit(concurrency: 1))
        let jobs: [NewJob] = [
            .make(), .make(), .make("unwanted"), .make("later") { $0.start = .after(1_000) },
            .make("keyed") { $0.unique = UniqueKey(key: "k", until: .finished) },
            .make("limited") { $0.plan = limited },
        ]
        let command = JobCommand.many(jobs.map { EnqueueRequest(queue: "mail", jobs: [$0]) })
        #expect(JobGuesses.jobs(of: command) { $0.type != "unwanted" } == [ready("send", 2)])
    }

    @Test func aRefusedEnqueueWakesNoWorker() throws {
        let store = try TestJobStore()
        defer { store.close() }
        let tooLong = NewJob.make { $0.payload = .init(repeating: 32, count: JobMessage.entryBytesMax) }
        #expect(store.leaseEarly(behind: EnqueueRequest(queue: "mail", jobs: [tooLong])) == nil)
        #expect(store.ready.now.isEmpty)
    }

    @Test func aJobThatWasLeasedEarlyWakesNoSecondWorker() throws {
        let store = try TestJobStore()
        defer { store.close() }
        let answer = store.leaseEarly(behind: EnqueueRequest(queue: "mail", jobs: [.make(), .make()]))
        let jobs: [LeasedJob] = if case .leased(let jobs) = answer { jobs } else { [] }
        #expect(jobs.count == 1 && store.ready.wait { $0.count == 2 })
        #expect(store.ready.now == [ready("send", 2), ready("send", 1)], "the guess, and then the job that is left")
    }
}
