import Reactor
import TestSupport
import Testing

@testable import CacheEngine

struct DirectRepliesTests {
    @Test func repliesAndChangesTogetherEndARecord() {
        var replies = DirectReplies()
        replies.append({ _ in }, bytes: DirectReplies.bytesMax - 1, deadline: nil)
        #expect(!replies.isFull)
        replies.noteChanges(bytes: 1)
        #expect(replies.isFull)
        var sizes: [Int] = []
        replies.drain { sizes.append($1) }
        #expect(sizes == [DirectReplies.bytesMax - 1] && !replies.isFull && replies.isEmpty)
    }

    @Test func aReplyWithADeadlineIsReleasedOnce() {
        var replies = DirectReplies()
        var calls: [String] = []
        replies.append({ calls.append("early \($0)") }, bytes: 1, deadline: 1_000)
        replies.append({ calls.append("late \($0)") }, bytes: 1, deadline: 2_000)
        var held: [DurableHost.Release] = []
        replies.drain { release, _ in held.append(release) }
        for release in replies.takeDue(at: 1_500) { release(false) }
        for release in held { release(true) }
        #expect(replies.takeDue(at: 3_000).isEmpty)
        #expect(calls == ["early false", "late true"])
    }
}
