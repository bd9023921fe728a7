import Reactor

/// The queues that a leader is emptying, and of which it grants no lease, or a worker would get a parent that the purge
/// has woken (job rule: purges).
///
/// A purge takes several entries. One of them may delete the last child of a waiting parent, which wakes that parent. A
/// worker would take it before the next entry deletes it.
struct EmptyingQueues: Sendable {
    /// When each pause ends, unless another entry of the purge is proposed.
    private var ends: [String: MonotonicTime] = [:]

    /// The caller of a purge may be gone before it has finished.
    static let pauseMax = Interval.seconds(2)

    var deadline: MonotonicTime { ends.values.min() ?? .never }

    /// The queue that this command empties. A purge of `ready` alone spares a waiting parent, and so must let it run.
    static func queue(emptiedBy command: JobCommand) -> String? {
        guard case .purge(let queue, let states) = command, states.contains(.ready), states.contains(.scheduled) else {
            return nil
        }
        return queue
    }

    mutating func noteProposal(for queue: String, at now: MonotonicTime) { ends[queue] = now + Self.pauseMax }

    mutating func noteAnswer(_ answer: JobAnswer, for queue: String) {
        if case .changed(_, hasMore: true) = answer { return }
        if ends[queue] != nil { ends[queue] = .zero }
    }

    /// Ends the pauses that are over, and returns their queues, whose waiting workers have to look again.
    mutating func takeEnded(at now: MonotonicTime) -> [String] {
        guard !ends.isEmpty else { return [] }
        let ended = ends.filter { $0.value <= now }.keys.sorted()
        for queue in ended { ends[queue] = nil }
        return ended
    }

    /// The request without the queues that are being emptied.
    func admit(_ request: LeaseRequest) -> LeaseRequest {
        guard !ends.isEmpty else { return request }
        var admitted = request
        admitted.queues.removeAll { ends[$0] != nil }
        return admitted
    }
}
