import Reactor
import RedisCommands
import Testing

@testable import RedisAPI

struct CommandBurstTests {
    private let loading = CommandError("LOADING for a while")

    @Test(arguments: [1, 2]) func loadingNeedsEveryWriteToBeRefused(refused: Int) {
        var burst = CommandBurst()
        for _ in 0..<2 { burst.noteWrite() }
        for _ in 0..<refused { burst.noteRefusedWrite() }
        let isAdmitted = burst.admitsLoading(loading, now: .zero)
        #expect(isAdmitted == (refused == 2) && burst.refusal == (isAdmitted ? loading : nil) && !burst.isBlank)
    }

    @Test(arguments: [1 << 10, 1 << 20]) func onlyALongBurstEndsItsConnection(byteCount: Int) {
        var burst = CommandBurst()
        burst.noteInput(byteCount: byteCount, after: .zero)
        #expect(burst.isBlank && !burst.mayHaveRefusedRest)
        _ = burst.admitsLoading(loading, now: .zero)
        #expect(burst.mayHaveRefusedRest == (byteCount == 1 << 20))
    }

    @Test(arguments: [
        ([6_000, 6_000, 30], 1, false), ([30, 7_000], 1, true), ([30, 30], 1, true), ([6_000, 30, 30], 1, true),
        ([6_000, 6_000], 250, true),
    ])
    func aWriteCountsForTheLaterPiecesOfItsPipeline(pieces: [Int], pause: UInt64, isAdmitted: Bool) {
        var burst = CommandBurst()
        burst.noteInput(byteCount: pieces[0], after: .zero)
        burst.noteWrite()
        for piece in pieces.dropFirst() {
            burst.end()
            burst.end()
            burst.noteInput(byteCount: piece, after: .milliseconds(pause))
        }
        let found = burst.admitsLoading(loading, now: .zero)
        #expect(found == isAdmitted)
    }

    @Test func aBurstThatNeverEndsIsNotRefusedForEver() {
        var burst = CommandBurst()
        let start = MonotonicTime(milliseconds: 1_000)
        for time in [start, start + .milliseconds(400)] { _ = burst.admitsLoading(loading, now: time) }
        #expect(!burst.hasRefusedTooLong(now: start + .milliseconds(400)))
        #expect(burst.hasRefusedTooLong(now: start + .milliseconds(500)))
    }
}
