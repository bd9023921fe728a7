import JobEngine
import TestSupport
import Testing

struct JobStoreTests {
    @Test func jobGoesFromQueueToWorkerAndIsDone() throws {
        let store = try TestJobStore()
        defer { store.close() }
        let id = store.enqueue(.make("send", #"{"to":"a"}"#))[0].id
        #expect(store.state(id) == .ready)
        let job = store.lease()[0]
        #expect(job.id == id && job.payload == Array(#"{"to":"a"}"#.utf8) && job.attempt == 1)
        #expect(store.lease().isEmpty)
        #expect(store.settle(job, .complete(result: nil)) == .done(.completed, expiresAt: nil))
        #expect(store.state(id) == .completed)
        #expect(store.ready.now == [ReadyJobs(queue: "mail", type: "send", count: 1)])
    }

    @Test func acknowledgedJobsAreThereAfterReopening() throws {
        try withTemporaryFolder { folder in
            let path = folder + "/jobs-07.sqlite"
            let store = try TestJobStore(path)
            let ids = (0..<100).map { store.enqueue(.make("send", "\($0)"))[0].id }
            store.close()
            let again = try TestJobStore(path)
            defer { again.close() }
            #expect(again.lease(1_000).map(\.id) == ids)
        }
    }

    @Test func delayedJobBecomesReadyAtItsTime() throws {
        let store = try TestJobStore()
        defer { store.close() }
        let id = store.enqueue(.make { $0.start = .after(50) })[0].id
        #expect(store.state(id) == .scheduled)
        #expect(store.ready.wait { !$0.isEmpty })
        #expect(store.lease().map(\.id) == [id])
    }

    @Test func leasesThatFindNothingWriteNothing() throws {
        let store = try TestJobStore()
        defer { store.close() }
        _ = store.enqueue(.make(), queue: "other")
        let before = store.statistics.commits
        for _ in 0..<10 { #expect(store.lease().isEmpty) }
        #expect(store.statistics.commits == before)
    }

    @Test func requestsThatWaitTogetherShareOneSync() throws {
        try withTemporaryFolder { folder in
            let store = try TestJobStore(folder + "/jobs")
            defer { store.close() }
            let answers = Monitor<[JobAnswer?]>([])
            let command = JobCommand.enqueue(EnqueueRequest(queue: "mail", jobs: [.make()]))
            for _ in 0..<500 { store.send(command, to: answers) }
            #expect(answers.wait { $0.count == 500 })
            #expect(store.statistics.commits < 250)
        }
    }
}
