import Cluster
import Testing

@testable import CacheAPI
@testable import Host

/// The two rounds in which tags are invalidated everywhere (cache rule: tag invalidation).
struct TagInvalidationsTests {
    private static let n2 = NodeID("n2")!
    private static let n3 = NodeID("n3")!

    @Test func theStampIsAboveTheHighestClockOfAllMembers() {
        var core = TagInvalidations()
        #expect(core.begin(1, tag: 7) == [.readClocks(voiding: [7])])
        let clocks: [NodeID: UInt64?] = [Self.n2: 900 << 16 | 4, Self.n3: 5]
        #expect(
            core.clocksRead(own: 800 << 16, members: clocks, now: 800) == [.tell([7], at: 900 << 16 | 5, silent: [])])
        #expect(core.finishBroadcast(missed: []) == [.finish([1], pending: [])])
    }

    @Test func nodesThatDoNotAnswerAreReportedAsPending() {
        var core = TagInvalidations()
        _ = core.begin(1, tag: 7)
        #expect(core.clocksRead(own: 10, members: [Self.n2: nil], now: 0) == [.tell([7], at: 11, silent: [Self.n2])])
        #expect(core.finishBroadcast(missed: [Self.n3]) == [.finish([1], pending: [Self.n2, Self.n3])])
        _ = core.begin(2, tag: 7)
        _ = core.clocksRead(own: 20, members: [Self.n2: 1], now: 0)
        #expect(core.finishBroadcast(missed: []) == [.finish([2], pending: [])])
    }

    /// Else one wrong clock would void for an hour whatever is stored (cache rule: clock skew).
    @Test func aClockThatIsTooFarAheadDoesNotCount() {
        var core = TagInvalidations()
        _ = core.begin(1, tag: 7)
        let clocks: [NodeID: UInt64?] = [Self.n2: 1_501 << 16, Self.n3: 1_500 << 16]
        #expect(
            core.clocksRead(own: 1_000 << 16, members: clocks, now: 1_000) == [
                .tell([7], at: 1_500 << 16 | 1, silent: [Self.n2])
            ])
        #expect(core.finishBroadcast(missed: []) == [.finish([1], pending: [Self.n2])])
    }

    /// A clock that was read before somebody came says nothing of what was written until then.
    @Test func invalidationsDuringARoundAreBatchedIntoTheNext() {
        var core = TagInvalidations()
        #expect(core.begin(1, tag: 7) == [.readClocks(voiding: [7])])
        #expect(core.begin(2, tag: 9) == [])
        #expect(core.clocksRead(own: 1, members: [:], now: 0) == [.tell([7], at: 2, silent: [])])
        #expect(core.begin(3, tag: 8) == [])
        #expect(core.begin(4, tag: 8) == [])
        #expect(core.finishBroadcast(missed: []) == [.finish([1], pending: []), .readClocks(voiding: [8, 9])])
        #expect(core.clocksRead(own: 5, members: [:], now: 0) == [.tell([8, 9], at: 6, silent: [])])
        #expect(core.finishBroadcast(missed: []) == [.finish([2, 3, 4], pending: [])])
        #expect(core.begin(5, tag: 1) == [.readClocks(voiding: [1])])
    }

    @Test func asManyWaitAsMay() {
        var core = TagInvalidations()
        #expect(core.begin(0, tag: 0) == [.readClocks(voiding: [0])])
        for number in 1...UInt64(TagInvalidations.waitingMax) { #expect(core.begin(number, tag: number) == []) }
        #expect(core.begin(.max, tag: 1) == nil)
        _ = core.clocksRead(own: 1, members: [:], now: 0)
        #expect(core.finishBroadcast(missed: []).count == 2)
        let tags = (1...UInt64(TagInvalidations.tagsMax)).map { $0 }
        #expect(core.clocksRead(own: 1, members: [:], now: 0) == [.tell(tags, at: 2, silent: [])])
        #expect(core.begin(.max, tag: 1) == [])
    }

    @Test func questionsAndAnswersComeAsTheyWent() throws {
        let question = TagQuestion(time: .max - 1, tags: [1, .max])
        #expect(PeerQuestion(payload: question.payload(as: .invalidate)) == .invalidate)
        let body = Array(question.payload(as: .clock).dropFirst())
        #expect(try TagQuestion(decoding: body.span) == question)
        let cut = Array(body.dropLast())
        #expect(throws: WireError.self) { _ = try TagQuestion(decoding: cut.span) }
        #expect(ClockAnswer.decode(ClockAnswer.encode(77)) == 77)
        #expect(ClockAnswer.decode([]) == nil)
    }
}
