import DequeModule
import Reactor

/// A connection's pending replies, in command order. It is nearly always empty: while nothing is pending, immediate
/// replies go straight to the output.
struct ReplyOrder {
    private enum Slot {
        case waiting
        case ready(OutputBuffer, from: OutputMark, to: OutputMark)
    }

    private var slots = Deque<Slot>()
    /// The number of the first slot. Numbers keep rising for the life of the connection.
    private(set) var first = 0
    /// Bytes that were copied for replies which are ready, and wait for others.
    private(set) var heldBytes = 0

    var isEmpty: Bool { slots.isEmpty }
    var count: Int { slots.count }

    /// Reserves a slot for a later reply, and returns its number.
    mutating func appendWaiting() -> Int {
        slots.append(.waiting)
        return first + slots.count - 1
    }

    /// Queues a reply that is ready before its turn.
    mutating func append(_ output: OutputBuffer, from start: OutputMark, to end: OutputMark) {
        slots.append(.ready(output, from: start, to: end))
        heldBytes += end.copied(since: start)
    }

    /// If reply `number` is next, removes its slot and returns true. The caller then writes it straight to the output.
    mutating func takesNext(_ number: Int) -> Bool {
        guard number == first else { return false }
        slots.removeFirst()
        first += 1
        return true
    }

    mutating func fulfil(_ number: Int, _ output: OutputBuffer, from start: OutputMark, to end: OutputMark) {
        slots[number - first] = .ready(output, from: start, to: end)
        heldBytes += end.copied(since: start)
    }

    /// Moves the replies whose turn has come into `output`.
    mutating func release(into output: OutputBuffer) {
        while case .ready(let buffer, let start, let end)? = slots.first {
            output.append(contentsOf: buffer, from: start, to: end)
            heldBytes -= end.copied(since: start)
            slots.removeFirst()
            first += 1
        }
    }
}
