import Cluster

/// For each partition, the unfinished changes that clients of this loop may have pipelined, in sending order. A request
/// names the change before it, and the primary turns it back until that one has run (`Forwarder+Order`).
///
/// The links are fields of the requests, so the line neither hashes nor allocates.
struct WriteLine {
    typealias Request = Forwarder.Request

    private struct Line {
        var last: Request?
        /// The number of changes that are at peers.
        var sentCount = 0
        /// The latest of them, or `none`.
        var lastSent = WriteLine.none
        /// The latest request that was confirmed before an earlier change had finished, or `none`.
        var lastOvertaker = WriteLine.none
    }

    private var lines = [Line](repeating: Line(), count: PartitionID.durable.upperBound)

    /// Below the number of every request.
    private static var none: ForwardNumber { ForwardNumber(rawValue: 0) }

    /// Puts a new request behind its partition's changes. A read only points into the line.
    mutating func append(_ request: Request) {
        let index = index(of: request)
        request.earlier = lines[index].last
        guard request.isInLine else { return }
        request.earlier?.later = request
        lines[index].last = request
    }

    /// Unlinks a finished change. It keeps `earlier` for the reads that still point to it.
    mutating func remove(_ change: Request) {
        change.earlier?.later = change.later
        if let later = change.later {
            later.earlier = change.earlier
            change.later = nil
        } else {
            lines[index(of: change)].last = change.earlier
        }
    }

    /// The latest unfinished change that was submitted before `request`.
    func predecessor(of request: Request) -> Request? {
        while let earlier = request.earlier, case .finished = earlier.state { request.earlier = earlier.earlier }
        return request.earlier
    }

    mutating func noteSent(_ change: Request) {
        let index = index(of: change)
        lines[index].sentCount += 1
        lines[index].lastSent = max(lines[index].lastSent, change.number)
    }

    /// The change is no longer at a peer.
    mutating func noteBack(_ change: Request) {
        let index = index(of: change)
        lines[index].sentCount -= 1
        guard lines[index].lastSent == change.number else { return }
        var sent = lines[index].sentCount > 0 ? change.earlier : nil
        while let candidate = sent, !candidate.state.isAway { sent = candidate.earlier }
        lines[index].lastSent = sent?.number ?? Self.none
    }

    mutating func noteOvertaker(_ request: Request) {
        let index = index(of: request)
        lines[index].lastOvertaker = max(lines[index].lastOvertaker, request.number)
    }

    func hasLaterAtPeer(than change: Request) -> Bool { change.number < lines[index(of: change)].lastSent }

    func hasLaterConfirmed(than change: Request) -> Bool { change.number < lines[index(of: change)].lastOvertaker }

    private func index(of request: Request) -> Int { Int(request.head.partition.rawValue) }
}
