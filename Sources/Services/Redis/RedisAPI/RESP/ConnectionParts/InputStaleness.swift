import Reactor

/// Whether a connection's input may have waited through a stall of the node, after which it must not write.
///
/// Invariant: once input is judged stale or reading stops, the old arrival time stays until the connection has renewed
/// it. Bytes that waited in the socket would otherwise pass for new ones.
struct InputStaleness {
    /// A busy client may never run dry. After being refused for this long, it has to connect again.
    static let refusalTimeMax = Interval.seconds(5)

    /// The next read may bring bytes as old as `session.arrivedAt`.
    private(set) var keepsArrival = false
    /// The input that is being decoded is stale, so every command takes the path through `admits`.
    private(set) var isStale = false
    /// When the first write was refused since the connection last ran dry.
    private var refusingSince: MonotonicTime?

    /// Returns whether `isStale` has changed.
    mutating func noteJudged(isStale: Bool) -> Bool {
        if isStale { keepsArrival = true }
        guard isStale != self.isStale else { return false }
        self.isStale = isStale
        return true
    }

    mutating func noteReadingStopped() { keepsArrival = true }

    /// Later bytes count from their own arrival.
    mutating func noteArrivalRenewed() { keepsArrival = false }

    /// No stale input is left, in the buffer or the socket.
    mutating func noteRanDry() { refusingSince = nil }

    /// Returns whether the client has been refused for so long that the connection must end.
    mutating func noteRefusal(at now: MonotonicTime) -> Bool {
        let since = refusingSince ?? now
        refusingSince = since
        return now >= since + Self.refusalTimeMax
    }
}
