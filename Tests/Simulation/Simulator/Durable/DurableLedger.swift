import Cluster
import Reactor
import TestSupport

/// All that clients have asked and were told, and the check that it is linearizable.
///
/// The database's final history is the order in which the writes ran, unanswered ones included, and each reply names
/// its position in that order. So the check needs no search: it replays the history on a dictionary.
struct DurableLedger {
    struct Breach: Error {
        let invariant: Invariant
        let text: String
    }

    private struct Operation {
        let request: DurableRequest
        /// The longest history that any reply had shown when the request began.
        let positionMin: Int
        var reply: DurableReply?
        /// Requests from this id on began after the reply.
        var firstLaterID = UInt64.max
    }

    private struct Value {
        let id: UInt64
        var deadline: WallTime
        /// The earliest read that found it expired.
        var vanished: (position: Int, firstLaterID: UInt64)?
    }

    /// In the order of their ids, which start at 1.
    private var operations: [Operation] = []
    private var lengthShown = 0

    var nextID: UInt64 { UInt64(operations.count) + 1 }
    var counts: (asked: Int, done: Int) { (operations.count, operations.count { $0.reply != nil }) }

    func isAnswered(_ id: UInt64) -> Bool { operations[Int(id) - 1].reply != nil }

    mutating func begin(_ request: DurableRequest) {
        operations.append(Operation(request: request, positionMin: lengthShown))
    }

    mutating func note(_ reply: DurableReply) throws(Breach) {
        let index = Int(reply.id) - 1
        let isWrite = operations[index].request.isWrite
        try checkOrder(of: reply)
        if let first = operations[index].reply {
            return try demand(!isWrite || first == reply, .doneOnce, "\(first) was followed by \(reply)")
        }
        (operations[index].reply, operations[index].firstLaterID) = (reply, nextID)
        lengthShown = max(lengthShown, reply.position + (isWrite ? 1 : 0))
    }

    func check(against history: [DurableReply]) throws(Breach) {
        try demand(Set(history.map(\.id)).count == history.count, .doneOnce, "the history has a write twice")
        try demand(history.count >= lengthShown, .noLoss, "\(history.count) of \(lengthShown) writes are left")
        var reads: [Int: [DurableReply]] = [:]
        for operation in operations {
            guard let reply = operation.reply else { continue }
            if operation.request.isWrite {
                try demand(history[reply.position] == reply, .noLoss, "the history lacks \(reply)")
            } else {
                reads[reply.position, default: []].append(reply)
            }
        }
        var values: [Int: Value] = [:]
        for position in 0...history.count {
            for reply in reads[position, default: []] + history[position...].prefix(1) {
                try demand(reply.position == position, .noLoss, "\(reply) has moved to \(position)")
                try checkOrder(of: reply)
                let operation = operations[Int(reply.id) - 1]
                try compare(reply, of: operation.request, with: values[operation.request.key])
                replay(operation, reply, on: &values[operation.request.key])
            }
        }
    }

    private func checkOrder(of reply: DurableReply) throws(Breach) {
        let least = operations[Int(reply.id) - 1].positionMin
        try demand(reply.position >= least, .realTimeOrder, "\(reply) began after a reply had shown \(least) writes")
    }

    private func compare(_ reply: DurableReply, of request: DurableRequest, with value: Value?) throws(Breach) {
        guard let value else { return try demand(reply.found == 0, .noResurrection, "\(reply) finds an absent key") }
        let deadline = value.deadline == 0 ? .never : value.deadline
        guard reply.found != 0 else {
            // An earlier primary may have expired it, by a clock that was ahead.
            return try demand(deadline <= reply.ranAt + HybridClock.aheadMax, .expiry, "\(reply) misses \(value)")
        }
        try demand(reply.found == value.id, .replayedReplies, "\(reply) should find \(value)")
        try demand(reply.ranAt <= deadline, .expiry, "\(reply) finds the expired \(value)")
        guard let (position, firstLaterID) = value.vanished else { return }
        let mayBeEarlier = !request.isWrite && reply.position == position && reply.id < firstLaterID
        try demand(mayBeEarlier, .expiry, "\(reply) finds \(value) again")
    }

    private func replay(_ operation: Operation, _ reply: DurableReply, on value: inout Value?) {
        switch operation.request.action {
        // The exception of docs/durable-databases.md: a key that only `EXISTS` has seen as expired can return.
        case .peek: break
        case .read:
            guard reply.found == 0 else { return }
            let first = value?.vanished ?? (reply.position, .max)
            value?.vanished = (first.position, min(first.firstLaterID, operation.firstLaterID))
        case .put(_, let deadline): value = Value(id: reply.id, deadline: deadline)
        case .expire(let deadline): if reply.found == 0 { value = nil } else { value?.deadline = deadline }
        case .delete: value = nil
        }
    }

    private func demand(_ holds: Bool, _ invariant: Invariant, _ text: @autoclosure () -> String) throws(Breach) {
        if !holds { throw Breach(invariant: invariant, text: text()) }
    }
}
