/// The commands of a Redis connection that are gathered to travel together: for other loops, and for a durable
/// database. `RESPConnection+Batch` explains runs.
///
/// Invariant: `calls` has one element for each command of `durable`, and a batch is finished before the next begins.
/// `hasUnsent` is set whenever a command has been gathered since the last sending.
struct PipelineBatches {
    /// A command of the batch, and the number of its reply.
    struct Call {
        let row: Int
        let number: Int
        let isTimed: Bool
        var isTransaction = false
        /// As in `CommandCall`, but only for a command that the primary may not time.
        var startedAt: UInt64 = 0
    }

    private(set) var hasUnsent = false
    private(set) var durable: DurableBatch?
    private(set) var calls: [Call] = []
    /// Whether the open run of plain commands reads or writes. Nil if `durable` is no such run.
    private(set) var openRunReads: Bool?
    /// The unsent batch for each loop's coordinator.
    private var byLoop: [CrossLoopBatch?]

    /// An idle connection keeps room for this many `calls`.
    private static let idleCallsMax = 128

    init(loops: Int) { byLoop = Array(repeating: nil, count: loops) }

    // MARK: Other loops

    var loops: Range<Int> { byLoop.indices }

    @inline(__always)
    func batch(forLoop index: Int) -> CrossLoopBatch? { byLoop[index] }

    mutating func begin(_ batch: CrossLoopBatch, forLoop index: Int) {
        byLoop[index] = batch
        hasUnsent = true
    }

    /// The caller now takes each loop's batch, and continues the durable one.
    mutating func beginSending() { hasUnsent = false }

    @inline(__always)
    mutating func takeBatch(forLoop index: Int) -> CrossLoopBatch? { byLoop[index].take() }

    // MARK: The durable database

    mutating func begin(_ batch: DurableBatch) {
        assert(durable == nil, "a batch is finished before the next begins")
        durable = batch
    }

    mutating func beginRun(isRead: Bool) { openRunReads = isRead }

    mutating func add(_ call: Call) {
        calls.append(call)
        hasUnsent = true
    }

    /// Returns the run's batch if its commands must go out one by one after all. `finishBatch` must then follow.
    mutating func endRun(keepsBatch: Bool) -> DurableBatch? {
        openRunReads.take() != nil && !keepsBatch ? durable.take() : nil
    }

    mutating func finishBatch() {
        durable = nil
        calls.removeAll(keepingCapacity: calls.capacity <= Self.idleCallsMax)
    }
}
