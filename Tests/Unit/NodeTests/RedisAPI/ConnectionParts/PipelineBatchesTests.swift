import Reactor
import TestSupport
import Testing

@testable import RedisAPI

struct PipelineBatchesTests {
    private var batches = PipelineBatches(loops: 2)

    @Test mutating func aLoopsBatchIsSentOnce() throws {
        let loop = try EventLoop(index: 0)
        defer { loop.stopAndJoin() }
        let batch = CrossLoopBatch(for: loop)
        batches.begin(batch, forLoop: 1)
        #expect(batches.hasUnsent && batches.batch(forLoop: 1) === batch)

        batches.beginSending()
        let areTaken = [0, 1, 1].map { batches.takeBatch(forLoop: $0) != nil }
        #expect(areTaken == [false, true, false] && !batches.hasUnsent)
    }

    @Test mutating func theCallsOfARunStayUntilItsBatchIsFinished() {
        batches.beginRun(isRead: true)
        for number in 0..<1_000 { batches.add(PipelineBatches.Call(row: 1, number: number, isTimed: false)) }
        _ = batches.endRun(keepsBatch: true)
        #expect(batches.openRunReads == nil && batches.calls.count == 1_000 && batches.hasUnsent)

        batches.finishBatch()
        #expect(batches.calls.capacity == 0, "an idle connection keeps no large array")
    }
}
