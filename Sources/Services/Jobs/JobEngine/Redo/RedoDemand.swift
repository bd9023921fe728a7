import Raft

/// Tells whether a copy is busy enough for a redo log. Only clients' changes count: elections, ticks and the empty
/// leases of idle workers would otherwise give every partition a redo log.
struct RedoDemand: Sendable {
    /// The remaining backoff.
    private var restTicks: Int
    private var window = (writes: 0, ticks: 0)
    private var idleTicks = 0

    init(restTicks: Int = 0) { self.restTicks = restTicks }

    func isBusy(_ limits: RedoLimits) -> Bool { restTicks == 0 && window.writes >= limits.busyWrites }

    func isIdle(_ limits: RedoLimits) -> Bool { idleTicks >= limits.idleTicks }

    mutating func note(_ write: RaftWrite) {
        if write.entries.contains(where: Self.isChangeOfClient) {
            window.writes += 1
            idleTicks = 0
        }
    }

    mutating func tick(_ limits: RedoLimits) {
        restTicks = max(0, restTicks - 1)
        idleTicks += 1
        window.ticks += 1
        if window.ticks >= limits.windowTicks { window = (0, 0) }
    }

    private static func isChangeOfClient(_ entry: RaftEntry) -> Bool {
        guard case .command(let bytes) = entry.content, bytes.count >= 2, let kind = JobEntry.Kind(rawValue: bytes[1])
        else { return false }
        return kind != .lease
    }
}
