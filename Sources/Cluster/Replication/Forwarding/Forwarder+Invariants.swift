package import Cluster
import DequeModule
import Reactor

extension Forwarder {
    /// Call this between two inputs.
    package func checkInvariants() throws(BrokenInvariant) {
        let requests = slots.all { _ in true }
        try invariant(requests.count == slots.count, "each request has a slot of its own")
        try invariant(requests.isEmpty || isTicking, "a timer watches the deadlines")
        try invariant(bytes == requests.reduce(0) { $0 + $1.traits.byteCount }, "the bytes are those of the requests")
        try invariant(
            records.bytes == requests.reduce(0) { $0 + $1.recordBytes }, "the budget is spent on requests under way")
        for request in requests {
            try invariant(request.state != .new && request.state != .finished, "a request in a slot is under way")
            try invariant(request.recordBytes == 0 || request.state == .executing, "only a running change has a record")
        }

        try checkParked(count: requests.count { $0.state == .parked })
        try checkReadsAway(requests.filter { $0.state.isAway && !$0.traits.isChange && $0.cacheKey != nil })
    }

    private func checkParked(count: Int) throws(BrokenInvariant) {
        try invariant(count == parked.values.reduce(0) { $0 + $1.requests.count }, "each parked request is in a queue")
        for (partition, queue) in parked {
            try invariant(!queue.requests.isEmpty, "no queue is empty")
            try invariant(nextRetryAt <= queue.retryAt, "no queue is due before the next retry")
            try invariant(queue.requests.isSorted { $0.number < $1.number }, "a queue is in order of arrival")
            try invariant(
                queue.requests.allSatisfy { $0.state == .parked && $0.head.partition == partition },
                "a queue holds only its partition's parked requests")
        }
    }

    private func checkReadsAway(_ reads: [Request]) throws(BrokenInvariant) {
        try invariant(reads.count == readsAway.reduce(0) { $0 + $1.count }, "changes wait only for reads that are away")
        for read in reads {
            let keys = readsAway[Int(read.head.partition.rawValue)]
            try invariant(keys.contains { $0 == read.cacheKey }, "changes wait for each read that is away")
        }
    }
}
