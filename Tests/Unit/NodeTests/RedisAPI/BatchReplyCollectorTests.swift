import RedisCommands
import Testing

@testable import RedisAPI

struct BatchReplyCollectorTests {
    /// Runs up to 100 commands with replies of this size, and returns the durations of those that are answered.
    private func answered(isChange: Bool, areReads: Bool, bytes: Int) throws -> [UInt64] {
        var run = BatchReplyCollector(isChange: isChange)
        for number: UInt64 in 1...100 {
            let reply = Reply.bytes(Array(repeating: 1, count: bytes))
            guard run.add(reply, isRead: areReads, nanoseconds: number * 1_000) else { break }
        }
        let outcome = run.finish()
        let count = try #require(BatchReplies(outcome: outcome)).decoded.count
        return (0..<count).map { BatchReplies.microseconds(at: $0, of: count, in: outcome.span) }
    }

    @Test(arguments: [0, 99]) func aCachedReplyLosesOnlyTheReplyThatIsTooLongForIt(small: Int) throws {
        var run = BatchReplyCollector(isChange: true)
        for number in 0..<small { _ = run.add(.integer(number), isRead: false, nanoseconds: 0) }
        _ = run.add(.bytes(Array(repeating: 1, count: 1_200_000)), isRead: false, nanoseconds: 5_000)
        let whole = run.finish()
        let abridged = try #require(run.abridged(whole))
        let replies = try #require(BatchReplies(outcome: abridged)).decoded
        let expected = (0..<small).map { Reply.integer($0) } + [.error(.outcomeForgotten)]
        #expect(replies.map(ReplyCodec.encode) == expected.map(ReplyCodec.encode) && whole.count > 1_200_000)
    }

    @Test(arguments: [true, false]) func aPartEndsAfter256KiBOfReplies(isChange: Bool) throws {
        #expect(try answered(isChange: isChange, areReads: !isChange, bytes: 100_000) == [1, 2, 3])
    }

    @Test func aReadThatWouldSwellACachedReplyIsDiscardedUnlessItComesFirst() throws {
        #expect(try answered(isChange: true, areReads: true, bytes: 6_000) == [1, 2])
        #expect(try answered(isChange: true, areReads: true, bytes: 20_000) == [1])
    }

    @Test func aPartEndsBeforeItsRecordGrowsLarge() {
        var run = BatchReplyCollector(isChange: true)
        let hasRoom = (1...4).map { _ in
            run.bytesToLog += 1 << 20
            return run.add(.ok, isRead: false, nanoseconds: 0)
        }
        #expect(hasRoom == [true, true, true, false])
    }

    @Test func anOutcomeWithoutAllItsDurationsIsMalformed() {
        for outcome in [Reply.ok, .array([]), .array([.ok]), .array([.ok, .bytes([0, 0, 0])])] {
            #expect(BatchReplies(outcome: ReplyCodec.encode(outcome)) == nil)
        }
    }

    @Test func allBatchesOfATurnShare100Milliseconds() {
        var time = BatchTime()
        let hasTime = [1, 1, 1, 1, 2].map { time.spend(40_000_000, in: $0) }
        #expect(hasTime == [true, true, false, false, true])
    }

    @Test(arguments: [([true], 100), ([false], 100), ([true, false], 16)])
    func onlyAnUnbrokenRunOfPlainCommandsIsLong(pattern: [Bool], count: Int) {
        var mix = BatchMix()
        let admitted = (0..<100).prefix { number in
            let isRead = pattern[number % pattern.count]
            defer { mix.notePlain(isRead: isRead, key: UInt64(number)) }
            return mix.admitsPlain(isRead: isRead)
        }
        #expect(admitted.count == count)
    }
}
