import Cluster
import JobEngine
import Reactor
import TestSupport
import Testing

@testable import JobsAPI

struct WaitingLeasesTests {
    /// A leader with one partition, whose answers the test gives.
    private final class Leader: LeasePartitions {
        let loop: EventLoop
        let led: Set = [partition]
        lazy var leases = WaitingLeases(self, breakers: nil)
        var looks: [JobStore.Completion] = []
        var watches: [JobStore.Completion] = []
        var onWatch: (() -> Void)?
        var released: [JobID] = []
        var answers: [JobAnswer?] = []

        init(_ loop: EventLoop) { self.loop = loop }

        func leads(_ partition: JobPartitionID) -> Bool { true }
        func jobPartition(of queue: String) -> JobPartitionID { partition }
        func rules(in partition: JobPartitionID) -> [String: QueueRules] { [:] }

        func run(_ command: JobCommand, in _: JobPartitionID, id: WriteID?, completion: @escaping JobStore.Completion) {
            if case .settle(let all) = command { released += all.map(\.id) } else { looks.append(completion) }
        }

        func checkReadyJobs(for part: LeaseCall.Part, completion: @escaping JobStore.Completion) {
            watches.append(completion)
            onWatch.take()?()
        }

        func watch(as number: UInt64) {
            let part = LeaseCall.Part(partition, LeaseRequest(queues: ["mail"]))
            var call = LeaseCall(id: WriteID(high: 2, low: number), waits: true, nodes: 2, parts: [part])
            call.onlyWatches = true
            leases.lease(call, WaitingLeases.Asker(node: asker.node, number: number)) { [unowned self] in
                answers.append($0)
            }
        }

        func ask() {
            let part = LeaseCall.Part(partition, LeaseRequest(queues: ["mail"]))
            let call = LeaseCall(id: WriteID(high: 1, low: 1), waits: true, parts: [part])
            leases.lease(call, asker) { [unowned self] in answers.append($0) }
        }

        func answerLooks(with jobs: [LeasedJob]) {
            while !looks.isEmpty { looks.removeFirst()(.leased(jobs)) }
        }
    }

    private struct Outcome: Equatable {
        var answers: [JobAnswer?] = []
        var released: [JobID] = []
        var waiting = 0
    }

    private static let partition = JobPartitionID(rawValue: 0)
    private static let asker = WaitingLeases.Asker(node: NodeID("n3")!, number: 7)
    private static let job = LeasedJob(
        id: JobID(rawValue: 256), queue: "mail", type: "send", payload: [], attempt: 1, attemptsMax: 3,
        token: JobToken(rawValue: 5), expiresAt: 10_000, enqueuedAt: 0, priority: 0, tags: [])

    /// Plays the events that follow a lease request, whose first look is then in progress.
    private func outcome(of events: @escaping @Sendable (Leader) -> Void) throws -> Outcome? {
        let loop = try EventLoop(index: 0)
        defer { loop.stopAndJoin() }
        let outcome = Monitor<Outcome?>(nil)
        loop.execute {
            let leader = Leader(loop)
            leader.ask()
            events(leader)
            leader.leases.close()
            let waiting = leader.leases.waitingWorkers.count
            outcome.withLock { $0 = Outcome(answers: leader.answers, released: leader.released, waiting: waiting) }
        }
        #expect(outcome.wait { $0 != nil })
        return outcome.now
    }

    @Test func aWatchLeasesNothingAndItsWakeUpPassesToTheNextWorker() throws {
        let loop = try EventLoop(index: 0)
        defer { loop.stopAndJoin() }
        let answers = Monitor<[JobAnswer?]>([])
        loop.run {
            let leader = Leader(loop)
            for number: UInt64 in [1, 2] { leader.watch(as: number) }
            while !leader.watches.isEmpty { leader.watches.removeFirst()(.leased([])) }
            leader.leases.wake([ReadyJobs(queue: "mail", type: "send", count: 1)])
            leader.watches.removeFirst()(.hasReadyJobs)
            #expect(leader.watches.isEmpty && leader.looks.isEmpty)

            await awaitCallback { done in leader.onWatch = { done(()) } }
            leader.watches.removeFirst()(.hasReadyJobs)
            leader.leases.close()
            answers.withLock { $0 = leader.answers }
        }
        #expect(answers.wait { $0 == [.hasReadyJobs, .hasReadyJobs] })
    }

    @Test func jobsStayLeasedIfANodeThatSeemedGoneResendsItsRequest() throws {
        let outcome = try outcome { leader in
            leader.leases.dropAbsentNodes { _ in false }
            leader.ask()
            leader.answerLooks(with: [Self.job])
        }
        #expect(outcome == Outcome(answers: [.leased([Self.job])]))
    }

    @Test func jobsStayLeasedIfANodeSeemsGoneWhileItsAnswerIsRepeated() throws {
        let outcome = try outcome { leader in
            leader.answerLooks(with: [Self.job])
            leader.ask()
            leader.leases.dropAbsentNodes { _ in false }
            leader.answerLooks(with: [Self.job])
        }
        #expect(outcome == Outcome(answers: [.leased([Self.job]), .leased([Self.job])]))
    }

    @Test(arguments: [true, false]) func jobsAreReleasedIfTheNodeWithdrawsItsRequest(isPresent: Bool) throws {
        let outcome = try outcome { leader in
            leader.leases.dropAbsentNodes { _ in isPresent }
            leader.leases.withdraw(Self.asker)
            leader.answerLooks(with: [Self.job])
        }
        #expect(outcome == Outcome(released: [Self.job.id]))
    }

    @Test func aLookThatFindsNothingEndsTheRequestOfANodeThatIsGone() throws {
        let outcome = try outcome { leader in
            leader.leases.dropAbsentNodes { _ in false }
            leader.answerLooks(with: [])
        }
        #expect(outcome == Outcome(answers: [nil]))
    }

    @Test(arguments: [true, false]) func aRequestWaitsOnlyWhileItsNodeIsPresent(isPresent: Bool) throws {
        let outcome = try outcome { leader in
            leader.answerLooks(with: [])
            leader.leases.dropAbsentNodes { _ in isPresent }
        }
        #expect(outcome == (isPresent ? Outcome(waiting: 1) : Outcome(answers: [nil])))
    }

    @Test func aLateCopyOfAGrantedRequestDoesNotWait() throws {
        let outcome = try outcome { leader in
            leader.answerLooks(with: [Self.job])
            leader.ask()
            leader.answerLooks(with: [])
        }
        #expect(outcome == Outcome(answers: [.leased([Self.job]), .leased([])]))
    }

    @Test func aRepeatedGrantIsNeverReleased() throws {
        let outcome = try outcome { leader in
            leader.answerLooks(with: [Self.job])
            leader.ask()
            leader.leases.withdraw(Self.asker)
            leader.answerLooks(with: [Self.job])
        }
        #expect(outcome == Outcome(answers: [.leased([Self.job]), .leased([Self.job])]))
    }
}
