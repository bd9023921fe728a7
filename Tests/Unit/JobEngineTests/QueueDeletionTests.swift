import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct QueueDeletionTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try .withFamilies() }

    private func delete() throws -> QueueLeftovers? {
        if case .leftovers(let leftovers) = try jobs.apply(.deleteQueue("q")) { leftovers } else { nil }
    }

    @Test func aQueueGoesOnceNothingIsLeftAndComesBackWithoutItsRules() throws {
        let rate = JobLimit(rate: JobRate(count: 1, per: 3_600_000))
        let name = ScheduleName(queue: "q", id: "s")
        try jobs.setRules { $0.limit = rate }
        let key = IdempotencyKey(key: "i", body: 1, keptFor: 5_000)
        try jobs.apply(.enqueue(EnqueueRequest(queue: "q", jobs: [.keyed("k", rate)], idempotency: key)))
        try jobs.apply(
            .schedule(
                ScheduleRequest(
                    name, .put(Schedule(cron: "0 3 * * *", zone: "UTC", job: .make()), isPaused: false, rules: nil))))
        try jobs.settle(try jobs.lease()[0])
        #expect(try delete() == QueueLeftovers(jobs: [0, 0, 0, 0, 0, 1, 0, 0], schedules: 1))

        try jobs.apply(.purge(queue: "q", states: [.completed]))
        try jobs.apply(.schedule(ScheduleRequest(name, .delete)))
        #expect(try delete() == QueueLeftovers(keysUntil: jobs.time + 5_000))
        try jobs.pass(5_000)
        #expect(try delete()?.isEmpty == true && jobs.apply(.deleteQueue("q")) == .refused(.notFound))
        #expect(try ["queues", "rules", "keys", "limits"].map(jobs.rows) == [0, 0, 0, 0])

        try jobs.enqueue([.make(), .keyed("k", rate)])
        #expect(try jobs.lease().count == 2)
    }

    @Test func laterQueuesKeepTheChangesOfTheSameTransaction() throws {
        try jobs.setRules { $0.isOrdered = true }
        let enqueue = JobCommand.enqueue(EnqueueRequest(queue: "later", jobs: [.make()]))
        try jobs.transact {
            for command in [enqueue, .deleteQueue("q"), enqueue] {
                _ = try jobs.machine.apply(command, id: nil, at: jobs.time)
            }
        }
        #expect(jobs.count(.ready) == 2 && jobs.woken == ["later"])
        #expect(try JobDamage(in: jobs.machine.database).isEmpty)
    }
}
