internal import DequeModule

/// A member's pending disk writes, and the messages that wait for them. If a member announced a vote or an entry before
/// it was durable, a crash could make it go back on its word.
struct RaftWrites: Hashable, Sendable {
    /// The log is on the disk up to here.
    private(set) var synced: LogIndex

    // Gathered for the next write.

    private var hardState: RaftHardState?
    private var entries: [RaftEntry] = []
    private var messages: [RaftEnvelope] = []

    private var inFlight: Deque<InFlight> = []
    private var lastNumber: UInt64 = 0

    private struct InFlight: Hashable, Sendable {
        let number: UInt64
        /// The log is on the disk up to here once this write is.
        var last: LogIndex
        let hasHardState: Bool
        /// As in `RaftWrite`.
        let committed: LogIndex
        let isForMachineAlone: Bool
        var messages: [RaftEnvelope]
    }

    /// The effects of completed writes.
    struct Done: Sendable {
        /// They may leave now.
        var messages: [RaftEnvelope] = []
        /// Entries up to here are in the machine.
        var committed = LogIndex.zero
        /// Those up to here are nowhere else.
        var dropped = LogIndex.zero
    }

    init(synced: LogIndex) { self.synced = synced }

    /// Whether a crash would leave this member's hard state unchanged.
    var isHardStateWritten: Bool { hardState == nil && !inFlight.contains { $0.hasHardState } }

    var isIdle: Bool { hardState == nil && entries.isEmpty && inFlight.isEmpty }

    mutating func stage(_ hardState: RaftHardState) { self.hardState = hardState }

    /// They replace all that is in the log from the first one's index on.
    mutating func stage(_ entries: [RaftEntry]) {
        guard let first = entries.first else { return }
        // Writes that are under way still happen, and then this one undoes the end of what they wrote.
        synced = min(synced, first.index.previous)
        for index in inFlight.indices { inFlight[index].last = min(inFlight[index].last, first.index.previous) }
        if let start = self.entries.first, start.index < first.index {
            self.entries.removeLast(self.entries.count - Int(first.index.rawValue - start.index.rawValue))
        } else {
            self.entries.removeAll()
        }
        self.entries += entries
    }

    /// Keeps a message back until all is on the disk that was to be kept so far. False: it is already.
    mutating func holdUntilSynced(_ message: RaftEnvelope) -> Bool {
        guard !isIdle else { return false }
        if hardState == nil, entries.isEmpty {
            inFlight[inFlight.count - 1].messages.append(message)
        } else {
            messages.append(message)
        }
        return true
    }

    /// Returns the pending changes as one write, or nil if there are none.
    mutating func takeWrite(committed: LogIndex, isForMachineAlone: Bool) -> RaftWrite? {
        guard hardState != nil || !entries.isEmpty else { return nil }
        lastNumber += 1
        var write = RaftWrite(number: lastNumber, committed: committed)
        write.hardState = hardState
        write.entries = entries
        write.isForMachineAlone = isForMachineAlone
        inFlight.append(
            InFlight(
                number: lastNumber, last: entries.last?.index ?? inFlight.last?.last ?? synced,
                hasHardState: hardState != nil, committed: committed, isForMachineAlone: isForMachineAlone,
                messages: messages))
        hardState = nil
        entries = []
        messages = []
        return write
    }

    /// The write of that number is on the disk, and all before it.
    mutating func finish(_ number: UInt64) -> Done {
        precondition(number <= lastNumber, "write \(number) was never asked for")
        var done = Done()
        while let first = inFlight.first, first.number <= number {
            inFlight.removeFirst()
            synced = max(synced, first.last)
            done.messages += first.messages
            done.committed = max(done.committed, first.committed)
            if first.isForMachineAlone { done.dropped = first.committed }
        }
        return done
    }
}
