import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Lists and announcements that must not read the jobs that they leave out.
struct JobListTests {
    private let jobs: UpgradedMachine

    init() throws { jobs = try UpgradedMachine(version: 11) }

    private func enqueue(_ count: Int, _ type: String, in queue: String) throws -> [JobID] {
        let request = EnqueueRequest(queue: queue, jobs: Array(repeating: .make(type), count: count))
        guard case .enqueued(let added) = try jobs.apply(.enqueue(request)) else { return [] }
        return added.map(\.id)
    }

    private func pages(limit: Int, _ change: (inout JobFilter) -> Void) throws -> [[JobID]] {
        var filter = JobFilter()
        change(&filter)
        var pages: [[JobID]] = []
        var position: JobPosition?
        while case .jobs(let page, let next) = try jobs.machine.answer(.list(filter, after: position, limit: limit)) {
            pages.append(page.map(\.id))
            guard let next else { break }
            position = next
        }
        return pages
    }

    @Test func rareTypeAndSmallQueueFillTheirPages() throws {
        var rare: [JobID] = []
        var small: [JobID] = []
        for _ in 0..<3 {
            _ = try enqueue(1_000, "mail", in: "q")
            rare += try enqueue(1, "refund", in: "q")
            small += try enqueue(1, "refund", in: "small")
        }
        let all = (rare + small).sorted()
        #expect(
            try pages(limit: 4) { ($0.state, $0.type) = (.ready, "refund") } == [Array(all[..<4]), Array(all[4...])])
        #expect(try pages(limit: 2) { $0.queue = "small" } == [[small[2], small[1]], [small[0]]])
        #expect(try pages(limit: 2) { $0.queue = "unknown" } == [[]])
        #expect(try pages(limit: 1_000) { $0.queue = "q" }.joined().count == 3_003)
    }

    @Test func typeWithManyReadyJobsIsAnnouncedForAllTheRoom() throws {
        try jobs.setRules { $0.limit = JobLimit(concurrency: 100) }
        for type in 0..<30 { _ = try enqueue(type == 0 ? 3 : 200, "type\(type)", in: "q") }
        let job = try jobs.lease(LeaseRequest(queues: ["q"]), 1)[0]
        try jobs.settle(job)
        #expect(jobs.wakeUps.last?.map(\.count) == [2] + Array(repeating: 100, count: 29))
    }
}
