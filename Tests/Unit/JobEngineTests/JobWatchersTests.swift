import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// What a request that waits for a job's end relies on.
struct JobWatchersTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 11) }

    @Test func everyEndingIsReported() throws {
        let ids = try jobs.enqueue(Array(repeating: .make(), count: 5))
        let leased = try jobs.lease(3)
        let endings: [() throws -> Void] = [
            { try jobs.settle(leased[0]) }, { try jobs.settle(leased[1], .death) },
            { _ = try jobs.apply(.cancel(ids[2])) },
        ]
        for (id, end) in zip(ids, endings) {
            #expect(try jobs.machine.answer(.ending(id)) == .hasNotEnded)
            try end()
            #expect(try jobs.machine.ended == [id] && jobs.machine.answer(.ending(id)) == .hasEnded)
        }
        _ = try jobs.apply(.purge(queue: "q", states: [.ready]))
        #expect(try Set(jobs.machine.ended) == Set(ids[3...]) && jobs.machine.answer(.ending(ids[4])) == .hasEnded)
    }

    @Test func failureWithAttemptsLeftIsNoEnding() throws {
        let id = try jobs.enqueue([.make()])[0]
        try jobs.settle(jobs.lease()[0], .failure())
        #expect(try jobs.machine.ended.isEmpty && jobs.machine.answer(.ending(id)) == .hasNotEnded)
    }

    @Test func watchersAreTakenOnceAndDroppedAfterTheirTime() {
        let (one, two) = (JobID(rawValue: 1), JobID(rawValue: 2))
        var watchers = JobWatchers<String>()
        watchers.add("early", for: one, at: 1_000)
        watchers.add("late", for: one, at: 3_000)
        watchers.add("other", for: two, at: 3_000)
        watchers.dropExpired(at: 6_001)
        #expect(watchers.take(for: [one, one]) == ["late"])
        watchers.dropExpired(at: 8_000)
        #expect(watchers.take(for: [one, two]) == ["other"])
    }
}
