import Cluster
import Reactor
import TestSupport
import Testing

@testable import JobEngine

struct JobChildrenTests {
    private struct Family {
        let jobs: UpgradedMachine
        let parent: LeasedJob

        init(_ jobs: UpgradedMachine) throws {
            self.jobs = jobs
            try jobs.enqueue([.make("parent")])
            parent = try #require(try jobs.lease().first)
        }

        @discardableResult
        func spawn(_ children: [NewJob], as name: String = "pay", in queue: String? = nil) throws -> JobAnswer {
            try jobs.apply(
                .step(StepRequest(id: parent.id, name: name, .spawn(parent.token, jobs: children, queue: queue))))
        }

        @discardableResult
        func join(for time: Interval = JobLimits.waitMax) throws -> JobAnswer {
            let wait = StepRequest.Action.wait(parent.token, until: .after(time))
            return try jobs.apply(.step(StepRequest(id: parent.id, name: "paid", wait, events: JobStep.joinEvents)))
        }

        func joinStep() throws -> JobStep? { try jobs.machine.steps.waits(of: parent.id).first?.step }

        func result() throws -> String? { try joinStep()?.result.map { String(decoding: $0, as: UTF8.self) } }

        func leaseChildren(_ count: Int) throws -> [LeasedJob] {
            var request = LeaseRequest(queues: ["q"])
            request.types = ["send", "k"]
            return try jobs.lease(request, count)
        }
    }

    /// The model knows each child's last state, and counts anew after every entry.
    @Test(arguments: 0..<40 as Range<UInt64>)
    func aJoinEndsExactlyWhenACountSaysSo(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let family = try Family(try .withFamilies())
        let jobs = family.jobs
        for _ in 0..<2 {
            try family.spawn([.make(), .make()] + Array(repeating: .keyed("k", JobLimit(concurrency: 1)), count: 3))
        }
        try family.join()
        let ids = try jobs.machine.notes.tagged(family.parent.id.parentTag, before: .highest, max: 100)
        var states = ids.map { _ in JobState.ready }
        var leases: [LeasedJob] = []
        var ended: String?
        #expect(ids.count == 5)

        func compare() throws {
            var counts = ChildCounts()
            for (index, id) in ids.enumerated() {
                states[index] =
                    try jobs.machine.findJob(id)?.state ?? (states[index].isSettled ? states[index] : .cancelled)
                counts[states[index]] += 1
            }
            if ended == nil, counts.unfinished == 0 {
                ended = #"{"completed":\#(counts.completed),"dead":\#(counts.dead),"cancelled":\#(counts.cancelled)}"#
            }
            let details = try jobs.details(of: family.parent.id)
            #expect(details?.children == counts && details?.summary.state == (ended == nil ? .scheduled : .ready))
            #expect(try family.result() == ended)
        }

        for _ in 0..<80 {
            let id = ids.randomElement(using: &random)!
            let outcomes: [Settlement.Outcome] = [
                .complete(result: nil), .failure(), .fail(JobError(), retryIn: nil, isFinal: true),
            ]
            switch Int.random(in: 0..<16, using: &random) {
            case 0..<4: leases += try family.leaseChildren(2)
            case 4..<9:
                if let job = leases.suffix(3).randomElement(using: &random) {
                    try jobs.settle(job, outcomes.randomElement(using: &random)!)
                }
            case 9..<12: try jobs.pass(70_000, afterTick: compare)
            case 12: try jobs.apply(.cancel(id))
            case 13: try jobs.apply(.retry(id))
            case 14: try jobs.apply(.redrive(queue: "q", type: nil, max: 1))
            default:
                try jobs.apply(.purge(queue: "q", states: [[.held, .retrying, .dead].randomElement(using: &random)!]))
            }
            try compare()
        }
        #expect(try JobDamage(in: jobs.machine.database).isEmpty)
    }

    @Test func aChildThatDiesInATickWakesItsParent() throws {
        let family = try Family(try .withFamilies())
        try family.spawn([.make()])
        try family.join()
        for _ in 0..<JobLimits.lostLeasesMax {
            _ = try family.leaseChildren(1)
            try family.jobs.pass(70_000)
        }
        #expect(try family.result() == #"{"completed":0,"dead":1,"cancelled":0}"#)
        #expect(try family.jobs.lease().map(\.id) == [family.parent.id])
    }

    @Test func aJoinWithoutChildrenEndsAtOnceAndALateOneElapses() throws {
        let childless = try Family(try .withFamilies())
        try childless.join()
        #expect(try childless.joinStep()?.state == .notified && childless.jobs.count(.leased) == 1)

        let family = try Family(try .withFamilies())
        try family.spawn([.make()])
        try family.join(for: 10)
        try family.jobs.pass(20)
        try family.jobs.settle(try family.leaseChildren(1)[0])
        #expect(try family.joinStep()?.state == .elapsed)
    }

    @Test func aJoinElapsesInAQueueThatHasBecomeOrdered() throws {
        let family = try Family(try .withFamilies())
        try family.spawn([.make()])
        try family.join(for: 10)
        try family.jobs.setRules { $0.isOrdered = true }
        try family.jobs.pass(20)
        let parent = try #require(try family.jobs.lease().first)
        let wait = StepRequest.Action.wait(parent.token, until: .after(10))
        try family.jobs.apply(.step(StepRequest(id: family.parent.id, name: "paid", wait, events: JobStep.joinEvents)))
        #expect(try family.joinStep()?.state == .elapsed)
    }

    @Test(arguments: [[JobState.ready, .scheduled], [.scheduled, .ready]])
    func aPurgeOfTheWholeFamilyLeavesNoRow(states: [JobState]) throws {
        let family = try Family(try .withFamilies())
        try family.spawn([.make(), .make()])
        try family.join()
        #expect(try family.jobs.apply(.purge(queue: "q", states: states)) == .changed(count: 3, hasMore: false))
        #expect(try ["children", "families", "steps"].map(family.jobs.rows) == [0, 0, 0])
    }

    @Test func refusalsAddNothing() throws {
        let old = try Family(try UpgradedMachine())
        #expect(try [old.spawn([.make()]), old.join()] == [.refused(.upgradePending), .refused(.upgradePending)])

        let family = try Family(try .withFamilies())
        #expect(try family.spawn([.make()], in: "other") == .refused(.otherQueue))
        #expect(throws: WireError.invalid) { try family.spawn([.debounced("1")]) }
        #expect(throws: WireError.invalid) { try family.spawn([.make { $0.tags = (0..<10).map(String.init) }]) }
        try family.jobs.setRules { $0.isOrdered = true }
        #expect(try [family.spawn([.make()]), family.join()] == [.refused(.orderedParent), .refused(.orderedParent)])
        #expect(try ["jobs", "families", "steps"].map(family.jobs.rows) == [1, 0, 0])

        try family.jobs.setRules { _ in }
        try family.spawn([.make()], in: "q")
        try family.join()
        let notification = StepRequest(id: family.parent.id, name: "paid", .notify(result: nil))
        #expect(try family.jobs.apply(.step(notification)) == .refused(.nameOfWait))
    }

    @Test(arguments: [
        "DELETE FROM children", "DELETE FROM families", "UPDATE families SET unfinished = -1",
        "DELETE FROM jobs WHERE state = 1",
    ])
    func aParentStillWakesAfterASalvage(harm: String) throws {
        let folder = try HostFile.makeTemporaryFolder(prefix: "tribe-children-")
        defer { HostFile.removeFolder(folder) }
        let file = JobFile(path: folder + "/jobs")
        do {
            let family = try Family(try .withFamilies(file.path))
            try family.spawn([.make(), .make()])
            try family.join()
            let machine = family.jobs.machine
            let checksum = try machine.checksum(from: .lowest).value
            try machine.database.execute(harm)
            #expect(try machine.checksum(from: .lowest).value != checksum)
            #expect(throws: DatabaseError.self) { try JobDamage(in: machine.database) }
            try machine.database.checkpointWAL(emptiesWAL: true)
        }
        _ = file.setAside(as: .damaged)
        _ = try JobSalvage(file, JobPartitionID(rawValue: 0), of: 16)

        let jobs = try UpgradedMachine(file.path)
        for child in try jobs.lease() { try jobs.settle(child) }
        try jobs.pass(1)
        let counts = try jobs.details(of: try #require(try jobs.lease().first).id)?.children
        #expect(counts?.unfinished == 0 && (harm.contains("jobs") ? counts?.dead : counts?.completed) == 2)
    }
}
