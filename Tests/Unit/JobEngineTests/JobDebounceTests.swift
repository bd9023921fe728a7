import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct JobDebounceTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try .withFamilies() }

    /// The model is the one job that has the key.
    @Test(arguments: 0..<20 as Range<UInt64>)
    func theNewestPayloadRunsAndNoSoonerThanNeeded(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var waiting: (id: JobID, first: WallTime, due: WallTime, payload: [UInt8])?
        for number in 0..<150 {
            try jobs.pass(.random(in: 1...700, using: &random))
            guard Int.random(in: 0..<3, using: &random) > 0 else {
                let due = waiting.flatMap { $0.due <= jobs.time ? $0.payload : nil }
                let leased = try jobs.lease()
                #expect(leased.map(\.payload) == due.map { [$0] } ?? [])
                if due != nil { waiting = nil }
                for job in leased { try jobs.settle(job, .release(after: JobLimits.waitMax)) }
                continue
            }

            let job = NewJob.debounced("\(number)")
            let id = try jobs.enqueue([job])[0]
            var held = waiting ?? (id, jobs.time, .never, [])
            #expect(try id == held.id && jobs.machine.findJob(id)?.size == job.payload.count)
            if held.due > jobs.time { held.due = min(jobs.time + 1_000, held.first + 3_000) }
            held.payload = job.payload
            waiting = held
        }
    }

    @Test func aKeyBelongsToItsTypeAndItsKind() throws {
        let unique = NewJob.make { $0.unique = UniqueKey(key: "1:abc", until: .finished) }
        let ids = try jobs.enqueue([
            .debounced("1", type: "a", key: "bc"), .debounced("1", type: "ab", key: "c"), unique,
        ])
        #expect(Set(ids).count == 3)
    }

    @Test func aJobThatHasEndedNeverTakesItsKeyAgain() throws {
        let first = try jobs.enqueue([.debounced("1")])[0]
        try jobs.apply(.cancel(first))
        try jobs.apply(.retry(first))
        let second = try jobs.enqueue([.debounced("2")])
        #expect(try second != [first] && jobs.lease().map(\.id) == [first])
        #expect(try jobs.enqueue([.debounced("3")]) == second)
    }

    @Test func aRepeatedRequestPutsNoOlderPayloadBack() throws {
        let request = EnqueueRequest(
            queue: "q", jobs: [.debounced("1")], idempotency: IdempotencyKey(key: "i", body: 1))
        try jobs.apply(.enqueue(request))
        let id = try jobs.enqueue([.debounced("2")])[0]
        try jobs.apply(.step(StepRequest(id: id, name: "early", .notify(result: [49]))))
        try jobs.enqueue([.debounced("333")])
        try jobs.apply(.enqueue(request))
        try jobs.pass(1_000)
        #expect(try jobs.lease().map(\.payload) == [Array("333".utf8)])
    }
}
