import Reactor

/// The bytes of a Redis connection that have not run yet. Most reads are decoded in place, and only a remainder is
/// buffered.
///
/// Invariant: the budget has been charged exactly `charge`, and `discard` gives it back. One run of decoding is under
/// way at most.
struct CommandInput {
    /// Those bytes of the run that begin with its latest command.
    private(set) var undecodedCount = 0
    /// The latest run stopped for lack of bytes, so the buffer holds no whole command.
    private(set) var needsBytes = true
    private(set) var isDecoding = false
    private var buffer: [UInt8] = []
    private var charge = 0
    /// The number of bytes of the run under way.
    private var decodingCount = 0

    /// Small amounts are free: every connection needs them.
    static let unchargedMax = 64 << 10

    var isEmpty: Bool { buffer.isEmpty }
    var count: Int { buffer.count + decodingCount }
    var isCharged: Bool { charge > 0 }
    var isShort: Bool { buffer.count <= Self.unchargedMax }

    // MARK: The buffer

    /// Returns false, and adds nothing, if there is no memory for the bytes. One read after a short remainder is always
    /// accepted, because pipelines need that.
    ///
    /// - Parameter slotBytes: what the decoder holds for the command's words.
    mutating func append(_ bytes: Span<UInt8>, slotBytes: Int, _ budget: any MemoryBudget) -> Bool {
        guard setCharge(for: buffer.count + bytes.count, slotBytes, budget) || isShort else { return false }
        buffer.append(span: bytes)
        return true
    }

    /// For a read that is decoded at once. `settleCharge` must follow.
    mutating func appendUncharged(_ bytes: Span<UInt8>) { buffer.append(span: bytes) }

    /// Hands the buffer over for decoding.
    mutating func take() -> [UInt8] {
        var taken: [UInt8] = []
        swap(&taken, &buffer)
        return taken
    }

    /// Takes back the part of the buffer that has not run.
    mutating func putBack(_ bytes: inout [UInt8], keeping range: Range<Int>) {
        bytes.removeLast(bytes.count - range.upperBound)
        bytes.removeFirst(range.lowerBound)
        swap(&bytes, &buffer)
    }

    mutating func settleCharge(slotBytes: Int, _ budget: any MemoryBudget) {
        _ = setCharge(for: buffer.count, slotBytes, budget)
    }

    mutating func discard(_ budget: any MemoryBudget) {
        buffer = []
        settleCharge(slotBytes: 0, budget)
    }

    private mutating func setCharge(for count: Int, _ slotBytes: Int, _ budget: any MemoryBudget) -> Bool {
        // A growing array doubles its capacity.
        let bytes = count > Self.unchargedMax ? 2 * (count + slotBytes) : 0
        if bytes > charge {
            guard budget.reserveArriving(bytes - charge, held: charge, expected: bytes) else { return false }
        } else if bytes < charge {
            budget.noteArrived(charge - bytes)
            budget.release(charge - bytes)
        }
        charge = bytes
        return true
    }

    // MARK: A run of decoding

    @inline(__always)
    mutating func beginDecoding(count: Int) {
        isDecoding = true
        needsBytes = false
        decodingCount = count
    }

    @inline(__always)
    mutating func beginCommand(bytesLeft: Int) { undecodedCount = bytesLeft }

    @inline(__always)
    mutating func noteIncompleteCommand() { needsBytes = true }

    @inline(__always)
    mutating func finishDecoding() {
        isDecoding = false
        decodingCount = 0
    }
}
