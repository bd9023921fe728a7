import TestSupport
import Testing

@testable import RedisAPI

struct CommandFlowTests {
    private var flow = CommandFlow()

    @Test mutating func aWaitAndAPauseMustBothEnd() {
        flow.beginWait()
        flow.notePause()
        flow.finishWait()
        #expect(!flow.isFree)
        flow.notePauseEnd()
        #expect(flow.isFree)
    }

    @Test mutating func theEndHappensOnceAndOutlastsARunningCommand() {
        flow.beginWait()
        let ends = [flow.end(), flow.end()]
        #expect(ends == [true, false] && flow.isWaiting)
        flow.finishWait()
        #expect(!flow.isFree)
    }
}
