import DequeModule
import Reactor
import RedisCommands

/// A connection's pending replies, in command order. It is nearly always empty: while nothing is pending, immediate
/// replies go straight to the output.
///
/// Invariant: replies leave in the order of their numbers, and no reply may go straight out while `isPending`.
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
    /// True from the first reply that has to wait until a `release` leaves none. Stored, because every command checks
    /// it several times.
    private(set) var isPending = false
    /// The number after that of the latest write which had to wait for its reply.
    private var writesEnd = 0
    /// The commands that are under way. Those in `outages` have ended.
    private(set) var waitingCount = 0
    /// Errors whose slots still wait, because their wording depends on the other commands: see `holdsOutage`.
    private var outages: [(number: Int, error: CommandError)] = []
    /// Where replies go that have to wait for earlier ones.
    private var held: OutputBuffer?

    /// The *holds* among the waiting slots. Each has the replies of direct commands, which only wait for their log.
    private(set) var holdCount = 0
    /// The buffer of the last slot, if that is a hold that takes further replies.
    private(set) var openHold: OutputBuffer?

    private static let heldBytesMax = 64 << 10
    /// With this many bytes of replies waiting for a log, further commands wait too.
    private static let holdBytesMax = 1 << 20
    /// The memory of a hold's buffer while it is nearly empty.
    static let holdOverhead = 4 << 10

    var count: Int { slots.count }
    /// A write may be among the commands that await their replies. This ends with that write's reply, because a
    /// connection that many requests share is never idle.
    var hasWrites: Bool { first < writesEnd }
    var hasOutages: Bool { !outages.isEmpty }
    /// Whether every earlier command has run.
    var hasOnlyHolds: Bool { waitingCount == holdCount }
    var holdsTooMuch: Bool {
        holdCount > 0 && holdCount * Self.holdOverhead + heldBytes + (openHold?.copiedBytes ?? 0) >= Self.holdBytesMax
    }

    /// Reserves a slot for a later reply, and returns its number.
    mutating func appendWaiting() -> Int {
        closeHold()
        isPending = true
        waitingCount += 1
        slots.append(.waiting)
        return first + slots.count - 1
    }

    /// Makes the empty `buffer` the `openHold`, and returns the number of its slot.
    mutating func beginHold(in buffer: OutputBuffer) -> Int {
        let number = appendWaiting()
        holdCount += 1
        openHold = buffer
        return number
    }

    mutating func closeHold() { heldBytes += openHold.take()?.copiedBytes ?? 0 }

    /// Makes the replies of a closed hold ready.
    mutating func endHold(_ number: Int, in buffer: OutputBuffer) {
        holdCount -= 1
        heldBytes -= buffer.copiedBytes
        fulfil(number, buffer, from: .start, to: buffer.mark)
    }

    /// Call it before a write's `appendWaiting`. Returns whether it is the first write among the pending commands.
    mutating func noteWrite() -> Bool {
        defer { writesEnd = first + slots.count + 1 }
        return !hasWrites
    }

    /// The buffer for the next reply that has to wait. A buffer lives until all its contents are sent, so a full one is
    /// replaced. Otherwise it would grow forever for a client that always has replies pending.
    mutating func bufferForHeld() -> OutputBuffer {
        if let held, held.remaining < Self.heldBytesMax { return held }
        let buffer = OutputBuffer()
        held = buffer
        return buffer
    }

    /// Queues a reply that is ready before its turn.
    mutating func append(_ output: OutputBuffer, from start: OutputMark, to end: OutputMark) {
        assert(openHold == nil, "an open hold takes all replies")
        isPending = true
        slots.append(.ready(output, from: start, to: end))
        heldBytes += end.copied(since: start)
    }

    /// If reply `number` is next, removes its slot and returns true. The caller then writes it straight to the output.
    mutating func takesNext(_ number: Int) -> Bool {
        guard number == first else { return false }
        slots.removeFirst()
        first += 1
        waitingCount -= 1
        return true
    }

    mutating func holdOutage(_ error: CommandError, as number: Int) {
        outages.append((number, error))
        waitingCount -= 1
    }

    /// The caller must `fulfil` each.
    mutating func takeOutages() -> [(number: Int, error: CommandError)] {
        waitingCount += outages.count
        return exchange(&outages, with: [])
    }

    mutating func fulfil(_ number: Int, _ output: OutputBuffer, from start: OutputMark, to end: OutputMark) {
        slots[number - first] = .ready(output, from: start, to: end)
        waitingCount -= 1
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
        isPending = !slots.isEmpty
        if !isPending { held = nil }
    }
}
