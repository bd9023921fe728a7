import CacheEngine
import Reactor
import TestSupport
import Testing

@testable import RedisAPI

struct CommandInputTests {
    private let budget = MemoryAccount(budget: 1 << 20, shards: 1)
    private var input = CommandInput()

    private mutating func append(_ count: Int) -> Bool {
        let bytes = [UInt8](repeating: 1, count: count)
        return input.append(bytes.span, slotBytes: 0, budget)
    }

    @Test mutating func onlyLongInputIsChargedAndADiscardGivesAllBack() {
        _ = append(CommandInput.unchargedMax)
        #expect(budget.used == 0 && !input.isCharged)
        _ = append(1)
        #expect(budget.used == 2 * input.count && input.isCharged)
        input.discard(budget)
        #expect(budget.used == 0 && budget.arriving == 0 && input.isEmpty)
    }

    @Test mutating func withoutMemoryOnlyOneReadAfterAShortRemainderIsTaken() {
        let areTaken = [append(2 << 20), append(1)]
        #expect(areTaken == [true, false] && input.count == 2 << 20)
    }

    @Test mutating func bytesCountWhileTheyAreDecodedAndTheirRestComesBack() {
        let bytes: [UInt8] = [1, 2, 3, 4, 5]
        input.appendUncharged(bytes.span)
        var taken = input.take()
        input.beginDecoding(count: taken.count)
        #expect(input.isEmpty && input.count == 5 && !input.needsBytes)

        input.noteIncompleteCommand()
        input.finishDecoding()
        input.putBack(&taken, keeping: 2..<4)
        let rest = input.take()
        #expect(rest == [3, 4] && input.needsBytes && !input.isDecoding)
    }
}
