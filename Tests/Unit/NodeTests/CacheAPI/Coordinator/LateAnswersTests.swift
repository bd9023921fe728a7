import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheAPI

struct LateAnswersTests {
    private let peer = NodeID("n2")!

    private func answer(_ count: UInt64, bytes: Int = 1 << 20) -> (bytes: [UInt8], number: ForwardNumber) {
        var writer = WireWriter()
        let number = ForwardNumber(loop: 0, count: count)
        ForwardCodec.write(number, .done(WorkOutcome(bytes: [UInt8](repeating: 7, count: bytes))), to: &writer)
        return (writer.bytes, number)
    }

    private func numbers(_ taken: [(peer: NodeID, messages: [[UInt8]])]) -> [UInt64] {
        taken.flatMap(\.messages).flatMap { message in
            ((try? ForwardCodec.decode(message.span)) ?? []).map(\.number.rawValue)
        }
    }

    @Test func theyGoAFewAtATimeInTheirOrder() {
        var late = LateAnswers()
        for number in 1...4 as ClosedRange<UInt64> { late.append(answer(number, bytes: 900_000), to: peer, now: 0) }
        late.append(answer(5, bytes: 9 << 20), to: peer, now: 0)
        #expect(numbers(late.takeRetries()) == [1, 2])
        #expect(numbers(late.takeRetries()) == [3, 4])
        // An answer that exceeds the batch limit is sent on its own.
        #expect(numbers(late.takeRetries()) == [5])
        #expect(late.isEmpty && late.bytes == 0)
    }

    @Test func aSlowPeerIsCrowdedUntilItsBacklogShrinks() {
        var late = LateAnswers()
        let other = NodeID("n3")!
        late.append(answer(1), to: other, now: 0)
        for number in 0..<33 as Range<UInt64> { late.append(answer(number), to: peer, now: 0) }
        #expect(late.crowded == [peer])
        for _ in 0..<2 { _ = late.takeRetries() }
        #expect(late.crowded.isEmpty)
        #expect(late.bytes > 30 << 20)
        late.handleLinkLost(peer)
        #expect(late.isEmpty && late.bytes == 0)
    }

    @Test func nobodyIsWrittenToForEver() {
        var late = LateAnswers()
        late.append(answer(1), to: peer, now: 1_000)
        var time: MonotonicTime = 1_000
        while !late.isEmpty, time < 60_000 {
            #expect(numbers(late.takeRetries()) == [1])
            time += 100
            late.append(answer(1), to: peer, now: time)
        }
        #expect(time == 1_000 + LateAnswers.timeMax && late.bytes == 0)
    }

    @Test func thereIsALimitToWhatIsKept() {
        var late = LateAnswers()
        for number in 0..<6 as Range<UInt64> { late.append(answer(number, bytes: 50 << 20), to: peer, now: 0) }
        #expect(late.bytes <= LateAnswers.bytesMax && late.bytes > 200 << 20)
        late.handleLinkLost(peer)
        #expect(late.isEmpty && late.bytes == 0)
    }

    /// It has sent its requests elsewhere; those that it sends over a new link are answered.
    @Test func nothingIsKeptForAPeerWhoseLinkHasBroken() {
        var late = LateAnswers()
        late.handleLinkLost(peer)
        late.append(answer(1), to: peer, now: 0)
        #expect(late.isEmpty)
        late.recordContact(peer)
        late.append(answer(2), to: peer, now: 0)
        #expect(numbers(late.takeRetries()) == [2])
    }
}

extension LateAnswers {
    fileprivate mutating func append(
        _ answer: (bytes: [UInt8], number: ForwardNumber), to peer: NodeID, now: MonotonicTime
    ) {
        append(answer.bytes, answer.number, to: peer, now: now)
    }
}
