import RedisCommands
import Testing

@testable import RedisAPI

struct CommandBurstTests {
    private let loading = CommandError("LOADING for a while")

    @Test(arguments: [1, 2]) func loadingNeedsEveryWriteToBeRefused(refused: Int) {
        var burst = CommandBurst()
        for _ in 0..<2 { burst.noteWrite() }
        for _ in 0..<refused { burst.noteRefusedWrite() }
        let isAdmitted = burst.admitsLoading(loading)
        #expect(isAdmitted == (refused == 2) && burst.refusal == (isAdmitted ? loading : nil) && !burst.isBlank)
    }

    @Test(arguments: [1 << 10, 1 << 20]) func onlyALongBurstEndsItsConnection(byteCount: Int) {
        var burst = CommandBurst()
        burst.noteInput(byteCount: byteCount)
        #expect(burst.isBlank && !burst.mayHaveRefusedRest)
        _ = burst.admitsLoading(loading)
        #expect(burst.mayHaveRefusedRest == (byteCount == 1 << 20))
    }
}
