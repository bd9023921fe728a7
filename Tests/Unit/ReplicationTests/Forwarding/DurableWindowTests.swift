import TestSupport
import Testing

@testable import Replication

struct DurableWindowTests {
    private func run(seed: UInt64, usesWindow: Bool) -> OrderRun {
        let run = OrderRun(seed: seed)
        for _ in 0..<300 {
            run.pass(10, isStreaming: false, hasFaults: true)
            for node in run.nodes where node.pausedUntil <= run.now {
                let isChange = run.draw(0...1) == 0
                let key = run.draw(1...8)
                if usesWindow {
                    node.submitThroughWindow(isChange: isChange, key: key)
                } else {
                    node.submit(to: OrderRun.partitions[1], isChange: isChange, key: key)
                }
            }
        }
        run.pass(6_000, isStreaming: false)
        return run
    }

    @Test(.optimisedOnly, arguments: 1...50 as ClosedRange<UInt64>)
    func noReadSeesALaterWriteOfItsClient(seed: UInt64) {
        let run = run(seed: seed, usesWindow: true)
        #expect(run.readsOfTheFuture.isEmpty && run.violation == nil)
        #expect(run.calls.count { $0.seen != nil } > 20)
    }

    @Test func theSameFaultsShowReadsTheFutureWithoutTheWindow() {
        #expect((1...10).contains { !run(seed: $0, usesWindow: false).readsOfTheFuture.isEmpty })
    }

    @Test func onlyAWriteOfAKeyThatIsBeingReadWaitsAndThenBeginsABatch() {
        var window = DurableWindow()
        func admitsWrite(of key: UInt64, firstUnanswered: Int?) -> Bool {
            window.admits(isRead: false, isMeasured: false, key: key, firstUnanswered: firstUnanswered)
        }
        window.noteRead(0, key: 7, firstUnanswered: 0)
        window.noteRead(1, key: 8, firstUnanswered: 0)
        #expect(admitsWrite(of: 9, firstUnanswered: 0) && admitsWrite(of: 7, firstUnanswered: 1))
        #expect([1, 2, nil, nil].map { admitsWrite(of: 8, firstUnanswered: $0) } == [false, false, false, true])
    }

    @Test func fourMeasuredWritesMayFollowOtherCommands() {
        var window = DurableWindow()
        func admits(firstUnanswered: Int?) -> Bool {
            guard window.admits(isRead: false, isMeasured: true, key: 1, firstUnanswered: firstUnanswered) else {
                return false
            }
            window.noteMeasuredWrite()
            return true
        }
        #expect([0, 0, 0, 0, 0, nil, 5].map(admits) == [true, true, true, true, false, false, true])
    }
}
