import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Idempotency keys and the fences of calls, under job tables 12 (job rules: idempotency keys, fences).
struct RepeatedRequestTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 11) }

    private func enqueue(_ types: String..., body: UInt64, key: String = "17") throws -> JobAnswer {
        let key = IdempotencyKey(key: key, body: body)
        return try jobs.apply(.enqueue(EnqueueRequest(queue: "q", jobs: types.map { .make($0) }, idempotency: key)))
    }

    @Test func aKeyCountsWithinItsType() throws {
        try jobs.upgradeMachine(to: 12)
        let answers = try [enqueue("welcome", body: 1), enqueue("booking", body: 2), enqueue("b", body: 3, key: "1")]
        #expect(try [enqueue("welcome", body: 1), enqueue("booking", body: 2)] == Array(answers.prefix(2)))
        #expect(try enqueue("booking", body: 3) == .refused(.keyReused) && jobs.count(.ready) == 3)

        try jobs.pass(.days(1))
        #expect(try enqueue("booking", body: 3) != .refused(.keyReused) && jobs.count(.ready) == 4)
    }

    @Test func anOlderKeyAbsorbsItsRequestAndAdmitsOnlyAnotherType() throws {
        let first = try enqueue("welcome", body: 1)
        #expect(try enqueue("booking", body: 2) == .refused(.keyReused))
        try jobs.upgradeMachine(to: 12)
        #expect(try enqueue("welcome", body: 1) == first && enqueue("welcome", body: 3) == .refused(.keyReused))
        let booking = try enqueue("booking", body: 2)
        #expect(jobs.count(.ready) == 2)

        try jobs.apply(.purge(queue: "q", states: [.ready]))
        #expect(try enqueue("booking", body: 2) == booking && enqueue("other", body: 4) == .refused(.keyReused))
    }

    @Test func theKeyOfABatchHasNoType() throws {
        try jobs.upgradeMachine(to: 12)
        let first = try enqueue("a", "b", body: 1)
        #expect(try enqueue("a", "b", body: 1) == first && enqueue("c", "d", body: 2) == .refused(.keyReused))
    }

    @Test func aFenceStaysAtTheLatestJobOfItsFirstTryForADay() throws {
        try jobs.upgradeMachine(to: 12)
        #expect(try jobs.apply(.fence(key: "early", closes: false)) == .fence(.lowest))
        #expect(jobs.machine.queues.rows.isEmpty)
        let first = try jobs.enqueue([.make()])[0]
        #expect(try jobs.apply(.fence(key: "k", closes: false)) == .fence(first))
        let second = try jobs.enqueue([.make()])[0]
        #expect(try jobs.apply(.fence(key: "k", closes: false)) == .fence(first))
        #expect(try jobs.apply(.fence(key: "early", closes: false)) == .fence(.lowest))

        try jobs.apply(.fence(key: "k", closes: true))
        #expect(try jobs.apply(.fence(key: "k", closes: false)) == .fence(.lowest))
        try jobs.pass(.days(1))
        #expect(try jobs.apply(.fence(key: "k", closes: false)) == .fence(second) && jobs.rows(in: "keys") == 1)
    }
}
