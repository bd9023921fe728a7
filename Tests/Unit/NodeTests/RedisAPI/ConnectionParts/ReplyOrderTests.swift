import Reactor
import TestSupport
import Testing

@testable import RedisAPI

struct ReplyOrderTests {
    private var order = ReplyOrder()
    private let output = OutputBuffer()

    private mutating func fulfil(_ number: Int, bytes: Int) {
        let buffer = order.bufferForHeld()
        let start = buffer.mark
        buffer.append([UInt8](repeating: 1, count: bytes))
        order.fulfil(number, buffer, from: start, to: buffer.mark)
        order.release(into: output)
    }

    @Test mutating func aReplyWaitsForThoseBeforeIt() {
        let numbers = [order.appendWaiting(), order.appendWaiting()]
        fulfil(numbers[1], bytes: 5)
        #expect(output.remaining == 0 && order.heldBytes == 5 && order.isPending)
        fulfil(numbers[0], bytes: 2)
        #expect(output.remaining == 7 && order.heldBytes == 0 && !order.isPending)
    }

    @Test mutating func aHoldKeepsLaterRepliesBackUntilItEnds() {
        let buffer = OutputBuffer()
        let hold = order.beginHold(in: buffer)
        buffer.append([UInt8](repeating: 1, count: 1 << 20))
        #expect(order.hasOnlyHolds && order.holdsTooMuch && order.openHold === buffer)

        let later = order.appendWaiting()
        #expect(!order.hasOnlyHolds && order.openHold == nil && order.heldBytes == 1 << 20)
        fulfil(later, bytes: 5)
        #expect(order.hasOnlyHolds && output.isEmpty)
        order.endHold(hold, in: buffer)
        order.release(into: output)
        #expect(output.remaining == 1 << 20 + 5 && order.heldBytes == 0 && !order.isPending && !order.holdsTooMuch)
    }

    @Test mutating func anOutageKeepsItsPlaceButIsNotInFlight() {
        let numbers = [order.appendWaiting(), order.appendWaiting()]
        order.holdOutage(.noPrimary, as: numbers[0])
        #expect(order.hasOutages && order.waitingCount == 1)
        fulfil(numbers[1], bytes: 5)
        #expect(output.remaining == 0 && order.waitingCount == 0)
        for (number, _) in order.takeOutages() { fulfil(number, bytes: 2) }
        #expect(output.remaining == 7 && order.waitingCount == 0 && !order.hasOutages && !order.isPending)
    }

    @Test mutating func aWriteCountsUntilItsOwnReplyHasLeft() {
        let writes = (0..<2).map { _ in (isFirst: order.noteWrite(), number: order.appendWaiting()) }
        _ = order.appendWaiting()
        fulfil(writes[0].number, bytes: 1)
        #expect(writes.map(\.isFirst) == [true, false] && order.hasWrites)
        fulfil(writes[1].number, bytes: 1)
        #expect(!order.hasWrites && order.isPending)
    }

    @Test mutating func aFullBufferIsReplaced() {
        let first = order.bufferForHeld()
        let same = order.bufferForHeld()
        first.append([UInt8](repeating: 1, count: 64 << 10))
        let next = order.bufferForHeld()
        #expect(same === first && next !== first)
    }
}
