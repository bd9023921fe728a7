import Foundation
import Reactor
import TestSupport
import Testing

@testable import JobEngine

@Suite(.serialized) struct JobStoreErrorTests {
    // MARK: The disk refuses

    @Test func nothingIsAcknowledgedThatWasNotSynced() throws {
        try withTemporaryFolder { folder in
            let store = try TestJobStore(folder + "/jobs")
            defer { store.close() }
            let first = store.enqueue(.make())[0].id
            let command = JobCommand.enqueue(EnqueueRequest(queue: "mail", jobs: [.make()]))
            DiskFaults.during(DiskFaults(folder: folder, failsToSync: true)) {
                #expect(store.submit(command) == nil)
                #expect(store.ask(.job(first)) == nil)
            }
            #expect(store.end.wait { $0??.description.contains("disk I/O error") == true })
            let again = try TestJobStore(folder + "/jobs", JobStoreSettings(), .resume)
            defer { again.close() }
            #expect(again.state(first) == .ready)
            #expect(again.enqueue(.make()).count == 1)
        }
    }

    @Test func fullDiskRefusesAndNothingIsLost() throws {
        try withTemporaryFolder { folder in
            let store = try TestJobStore(folder + "/jobs")
            let first = store.enqueue(.make())[0].id
            let command = JobCommand.enqueue(EnqueueRequest(queue: "mail", jobs: [.make()]))
            DiskFaults.during(DiskFaults(folder: folder, isFull: true)) {
                #expect(store.submit(command) == .refused(.storageFull))
                #expect(store.state(first) == .ready)
            }
            let second = store.enqueue(.make())[0].id
            store.close()
            let again = try TestJobStore(folder + "/jobs")
            defer { again.close() }
            #expect(again.lease(9).map(\.id) == [first, second])
        }
    }

    @Test func belowTheReserveJobsAreStillSettled() throws {
        try withTemporaryFolder { folder in
            let store = try TestJobStore(folder + "/jobs")
            _ = store.enqueue(.make())
            store.close()
            var settings = JobStoreSettings()
            settings.diskReserve = .max
            let again = try TestJobStore(folder + "/jobs", settings)
            defer { again.close() }
            #expect(again.submit(.enqueue(EnqueueRequest(queue: "mail", jobs: [.make()]))) == .refused(.storageFull))
            #expect(again.settle(again.lease()[0], .complete(result: nil)) == .done(.completed, expiresAt: nil))
        }
    }

    @Test func fullMemoryRefusesJobsAndGoesOnSettling() throws {
        var settings = JobStoreSettings()
        settings.bytesMax = 1 << 20
        let store = try TestJobStore(nil, settings)
        defer { store.close() }
        let job = NewJob.make("big", String(repeating: "x", count: 50_000))
        let command = JobCommand.enqueue(EnqueueRequest(queue: "mail", jobs: [job]))
        var count = 0
        while store.submit(command) != .refused(.storageFull), count < 100 { count += 1 }
        #expect(10..<20 ~= count)
        let leased = store.lease(100)
        #expect(leased.count == count)
        for job in leased { #expect(store.settle(job, .complete(result: nil)) == .done(.completed, expiresAt: nil)) }
        #expect(store.submit(.purge(queue: "mail", states: [.completed])) == .changed(count: count, hasMore: false))
        #expect(store.enqueue(job).count == 1)
    }

    // MARK: Files that are not as they were written

    /// Simulates a kill or a power cut: the log is truncated anywhere, or its last sectors hold garbage.
    @Test(arguments: [false, true]) func damagedLogHoldsWhatWasWrittenBefore(_ isCut: Bool) throws {
        try withTemporaryFolder { folder in
            let store = try TestJobStore(folder + "/jobs")
            let ids = (0..<30).map { store.enqueue(.make("send", "\($0)"))[0].id }
            let file = try Data(contentsOf: URL(filePath: folder + "/jobs"))
            let log = try Data(contentsOf: URL(filePath: folder + "/jobs-wal"))
            store.close()
            var random = SeededRandom(seed: 17)
            var before = 0
            for index in (0..<25).map({ _ in Int.random(in: 0..<log.count, using: &random) }).sorted() + [log.count] {
                let copy = folder + "/copy-\(index)"
                var damaged = log.prefix(index)
                if !isCut, index < log.count {
                    damaged += [log[index] ^ 0x10] + log.suffix(from: index + 1).prefix(4_096)
                }
                try file.write(to: URL(filePath: copy))
                try damaged.write(to: URL(filePath: copy + "-wal"))
                let kept = try Self.jobs(in: copy)
                #expect(kept == Array(ids.prefix(kept.count)) && kept.count >= before)
                before = kept.count
            }
            #expect(before == ids.count, "all that was acknowledged is in the whole log")
        }
    }

    @Test func logWithAnEarlyBadBitIsSetAsideUnchangedAndASalvageSaysSo() throws {
        try withTemporaryFolder { folder in
            let store = try TestJobStore(folder + "/jobs")
            for _ in 0..<10 { _ = store.enqueue(.make()) }
            let path = folder + "/copy"
            try Data(contentsOf: URL(filePath: folder + "/jobs")).write(to: URL(filePath: path))
            var log = try Data(contentsOf: URL(filePath: folder + "/jobs-wal"))
            store.close()
            log[log.count / 2] ^= 1
            try log.write(to: URL(filePath: path + "-wal"))

            #expect(throws: JobStoreError.setAside(path + ".damaged", cause: "its -wal file fails a checksum")) {
                try TestJobStore(path, JobStoreSettings(), .resume)
            }
            let salvage = try JobSalvage(JobFile(path: path), TestJobStore.partition, of: 16)
            #expect(salvage.lacksLatest && (1..<10).contains(salvage.jobs))
            #expect(try Data(contentsOf: URL(filePath: path + ".damaged-wal")) == log)
        }
    }

    private static func jobs(in path: String) throws -> [JobID] {
        let machine = try TestJobStore.opening(path, .resume).open(JobStoreSettings()).machine
        guard case .jobs(let jobs, _) = try machine.answer(.list(JobFilter(), after: nil, limit: 100)) else {
            return []
        }
        return jobs.reversed().map(\.id)
    }

    @Test func damagedPayloadIsNeverHandedOut() throws {
        try withTemporaryFolder { folder in
            let path = folder + "/jobs"
            let store = try TestJobStore(path)
            let ids = ["first payload", "other payload"].map { store.enqueue(.make("send", $0))[0].id }
            store.close()
            var file = try Data(contentsOf: URL(filePath: path))
            let index = try #require(file.range(of: Data("first payload".utf8)))
            file[index.lowerBound] ^= 1
            try file.write(to: URL(filePath: path))
            let again = try TestJobStore(path)
            defer { again.close() }
            #expect(again.lease().map(\.id) == [ids[1]])
            var details: JobDetails?
            if case .job(let found) = again.ask(.job(ids[0])) { details = found }
            #expect(details?.summary.state == .dead && details?.attempts.last?.error?.kind == "corrupt")
        }
    }

    /// The damage is found as the file is opened, or later.
    @Test(arguments: [2, 4]) func damagedFileIsSetAsideAndNotReplaced(_ soundPages: Int) throws {
        try withTemporaryFolder { folder in
            let path = folder + "/jobs"
            let store = try TestJobStore(path)
            for _ in 0..<100 { _ = store.enqueue(.make("send", String(repeating: "x", count: 500))) }
            store.close()
            var file = try Data(contentsOf: URL(filePath: path)).prefix(soundPages * 4_096)
            file += Data(repeating: 0xEE, count: 50 * 4_096)
            try file.write(to: URL(filePath: path))
            if let again = try? TestJobStore(path) {
                defer { again.close() }
                #expect(again.submit(.lease(LeaseRequest(queues: ["mail"]))) == nil)
                #expect(again.end.wait { $0 == .setAside(path + ".damaged") })
            }
            #expect(throws: JobStoreError.setAside(path + ".damaged")) {
                try TestJobStore(path, JobStoreSettings(), .resume)
            }
            #expect(try Data(contentsOf: URL(filePath: path + ".damaged")) == file)
        }
    }

    @Test func fileOfALaterReleaseIsLeftAlone() throws {
        try withTemporaryFolder { folder in
            let path = folder + "/jobs"
            try TestJobStore(path).close()
            try Database(path).execute("PRAGMA user_version = 99")
            #expect(throws: JobStoreError.laterVersion(99)) { try TestJobStore(path) }
            #expect(try Database(path).number(of: "user_version") == 99)
        }
    }
}
