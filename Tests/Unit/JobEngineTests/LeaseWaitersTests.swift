import JobEngine
import Reactor
import TestSupport
import Testing

/// Workers that wait for jobs at their leader.
struct LeaseWaitersTests {
    private func ready(_ count: Int, queue: String = "mail", type: String = "send") -> [ReadyJobs] {
        [ReadyJobs(queue: queue, type: type, count: count)]
    }

    /// Workers 1 to `count`, which have looked for jobs in vain.
    private func waiters(_ count: UInt64, nodes: Int = 1, nodeIndex: Int = 0) -> LeaseWaiters {
        var waiters = LeaseWaiters()
        for id in 1...count {
            waiters.enter(
                id,
                .init(
                    queues: ["mail"], since: MonotonicTime(milliseconds: 100 + id), nodes: nodes, nodeIndex: nodeIndex))
            #expect(waiters.wait(id) == false)
        }
        return waiters
    }

    @Test func aWorkerThatLeavesWithoutItsJobPassesItOn() {
        var waiters = LeaseWaiters()
        for id: UInt64 in 1...2 {
            waiters.enter(id, .init(queues: ["mail"], since: MonotonicTime(milliseconds: id)))
            #expect(waiters.wait(id) == false)
        }
        #expect(waiters.wake(ready(1)) == [1])
        #expect(waiters.leave(1) == [2])
    }

    @Test func aJobWakesTheWorkerThatHasWaitedLongest() {
        var waiters = waiters(3)
        #expect(waiters.wake(ready(1)) == [1])
        #expect(waiters.wake(ready(1)) == [2], "the first one is being served")
        let job = LeasedJob(
            id: JobID(rawValue: 1), queue: "mail", type: "send", payload: [], attempt: 1, attemptsMax: 1,
            token: JobToken(rawValue: 1), expiresAt: 0, enqueuedAt: 0, priority: 0, tags: [])
        #expect(waiters.leave(1, with: [job]) == [])
        #expect(waiters.wait(2) == false, "somebody else got the job")
        #expect(waiters.wake(ready(5)) == [2, 3])
    }

    @Test func aWorkerThatWaitedElsewhereKeepsItsPlace() {
        var waiters = waiters(3)
        waiters.enter(9, .init(queues: ["mail"], since: 50))
        #expect(waiters.wait(9) == false)
        #expect(waiters.wake(ready(1)) == [9])
    }

    @Test func onlyWorkersThatTakeTheTypeAreWoken() {
        var waiters = LeaseWaiters()
        waiters.enter(1, .init(queues: ["mail"], types: ["report"], since: 1))
        waiters.enter(2, .init(queues: ["mail", "sms"], since: 2))
        #expect(waiters.wait(1) == false)
        #expect(waiters.wait(2) == false)
        #expect(waiters.wake(ready(1, type: "send")) == [2])
        #expect(waiters.wake(ready(1, queue: "sms", type: "report")).isEmpty)
        #expect(waiters.wake(ready(1, type: "report")) == [1])
        #expect(waiters.wait(2) == true, "a job for it became ready while it was served")
    }

    /// It looked at the first queue, and a job came there while it looked at the second.
    @Test func noJobIsMissedThatComesWhileAWorkerLooks() {
        var waiters = LeaseWaiters()
        waiters.enter(1, .init(queues: ["mail"], since: 1))
        #expect(waiters.wake(ready(1)).isEmpty)
        #expect(waiters.wait(1) == true, "it looks again")
        #expect(waiters.wait(1) == false)
        #expect(waiters.wake(ready(1)) == [1])
    }

    @Test func aWorkerThatTakesManyIsOneForMany() {
        var waiters = LeaseWaiters()
        for id: UInt64 in 1...3 {
            waiters.enter(id, .init(queues: ["mail"], max: 10, since: MonotonicTime(milliseconds: id)))
            #expect(waiters.wait(id) == false)
        }
        #expect(waiters.wake(ready(15)) == [1, 2])
    }

    /// Else all of them grant to the same worker, and all grants but one are given back.
    @Test func nodesThatShareWorkersBeginAtDifferentOnes() {
        let woken = (0..<3).map { nodeIndex in
            var waiters = waiters(9, nodes: 3, nodeIndex: nodeIndex)
            return waiters.wake(ready(1))
        }
        #expect(woken == [[1], [4], [7]])
    }

    @Test func aWorkerThatHasLeftIsNotWoken() {
        var waiters = waiters(2)
        waiters.leave(1)
        #expect(waiters.wake(ready(2)) == [2])
        waiters.leave(2)
        #expect(waiters.queues.isEmpty && waiters.wake(ready(1)).isEmpty)
    }
}
