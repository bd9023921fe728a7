import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// A bundle's rows share statements, and 0.8.0 inserts them one by one. All copies must still agree.
struct PendingRowsTests {
    /// Mostly plain jobs, with everything among them that reads or replaces an earlier row.
    private func requests(_ count: Int, _ random: inout SeededRandom) -> [EnqueueRequest] {
        (0..<count).map { _ in
            func chance(_ percent: Int) -> Bool { Int.random(in: 0..<100, using: &random) < percent }
            let size = chance(2) ? PendingRows.payloadBytesMax + 1 : Int.random(in: 1...300, using: &random)
            var job = NewJob(type: chance(50) ? "a" : "b", payload: Array(repeating: 49, count: size))
            if chance(20) { job.start = .after(5_000) }
            if chance(20) { job.tags = ["t"] }
            if chance(5) { job.unique = UniqueKey(key: "u", until: chance(50) ? .finished : .debounced(max: 9_000)) }
            var request = EnqueueRequest(queue: chance(80) ? "q" : "r", jobs: chance(10) ? [job, job, job] : [job])
            if chance(90) {
                let key = "k\(Int.random(in: 0..<(chance(10) ? 3 : 10_000), using: &random))"
                request.idempotency = IdempotencyKey(key: key, body: chance(90) ? 1 : 2, keptFor: 1_500)
            }
            return request
        }
    }

    private func rows(of jobs: UpgradedMachine) throws -> [[[UInt8]]] {
        try [("jobs", 15), ("bodies", 3), ("keys", 7), ("tags", 2)].flatMap { table, columns in
            try jobs.machine.database.prepare("SELECT * FROM \(table) ORDER BY 1, 2").all { row in
                (0..<columns).map { row.blob(Int32($0)) }
            }
        }
    }

    @Test(arguments: UInt64(1)...20)
    func aBundleHasTheTablesAndAnswersOfSingleRequests(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let bundled = try UpgradedMachine(version: seed.isMultiple(of: 2) ? 9 : 12)
        let single = try UpgradedMachine(version: seed.isMultiple(of: 2) ? 9 : 12)
        for count in [7, 8, 9, 16, 50, 100] {
            let requests = requests(count, &random)
            #expect(try bundled.apply(.many(requests)) == .many(requests.map { try single.apply(.enqueue($0)) }))
            #expect(try rows(of: bundled) == rows(of: single))
            try bundled.pass(1_000)
            try single.pass(1_000)
        }
    }

    @Test func aBundleThatMeetsAFullDiskLeavesNoRowBehind() throws {
        var random = SeededRandom(seed: 1)
        let bundled = try UpgradedMachine.withFamilies()
        let single = try UpgradedMachine.withFamilies()
        let requests = requests(200, &random)
        let database = bundled.machine.database
        let pages = try #require(try database.prepare("PRAGMA page_count").first { $0.int(0) })

        // The disk fills at another row each time.
        for room in 1...8 {
            try database.execute("PRAGMA max_page_count = \(pages + room)")
            #expect(throws: DatabaseError.self) { try bundled.apply(.many(requests)) }
            try bundled.machine.undo()
            #expect(try rows(of: bundled).isEmpty)
        }
        try database.execute("PRAGMA max_page_count = 1000000")
        #expect(try bundled.apply(.many(requests)) == .many(requests.map { try single.apply(.enqueue($0)) }))
        #expect(try rows(of: bundled) == rows(of: single))
    }
}
