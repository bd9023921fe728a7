package import Cluster
package import Reactor

// Tracks this node's job requests on their way to the partitions' leaders.
//
// A request is answered once. Until then it is resent whenever its answer may have been lost: the leader recognises its
// id and does nothing twice (job rule: request ids). Requests wait during an election. Once a majority is unreachable
// they fail, and say whether the change may have been made (job rule: no quorum). Patient requests, the leases of
// waiting workers, are kept until their deadline, so that no worker idles after an outage (job rule: repeated leases).

/// The reason a request ended without an answer.
package enum JobRequestEnd: Hashable, Sendable {
    /// `mayStand` is true if the leader may have carried out the request.
    case unavailable(JobOutage, mayStand: Bool)
    case late(mayStand: Bool)
    case full
}

package enum JobRequestDirective: Hashable, Sendable {
    /// Send the request, and call `handleUnsent` if that fails.
    case send(UInt64, to: NodeID)
    /// Tell the node that the answer is no longer needed.
    case recall(UInt64, from: NodeID)
    case end(UInt64, JobRequestEnd)
}

/// A pure core.
package struct JobRequestTable: Sendable {
    private struct Request: Sendable {
        let partition: JobPartitionID
        let bytes: Int
        let deadline: MonotonicTime
        let isPatient: Bool
        /// Nil while the request waits to be sent.
        var sentTo: NodeID?
        /// The request was sent before, and may have taken effect.
        var mayStand = false
    }

    private var requests: [UInt64: Request] = [:]
    /// Indexed by partition. Empty until jobs have begun.
    package private(set) var routes: [JobRoute] = []
    private var bytes = 0
    private var outbox: [JobRequestDirective] = []
    /// When to retry the unsent requests.
    private var retryAt: MonotonicTime?

    /// The limit on the total size of unanswered requests.
    package static let bytesMax = 64 << 20
    package static let countMax = 100_000
    /// The delay before an unsent request is retried.
    package static let retryTime = Interval.milliseconds(20)

    package init() {}

    package var isEmpty: Bool { requests.isEmpty }

    package func route(of partition: JobPartitionID) -> JobRoute {
        Int(partition.rawValue) < routes.count ? routes[Int(partition.rawValue)] : .awaited
    }
}

// MARK: - Requests

extension JobRequestTable {
    /// - Parameters:
    ///   - number: chosen by the caller, and higher than all earlier ones.
    ///   - isPatient: whether the request waits through an outage, until its deadline.
    package mutating func begin(
        _ number: UInt64, _ partition: JobPartitionID, bytes: Int, deadline: MonotonicTime, isPatient: Bool = false,
        at now: MonotonicTime
    ) -> [JobRequestDirective] {
        guard requests.count < Self.countMax, self.bytes + bytes <= Self.bytesMax || requests.isEmpty else {
            return [.end(number, .full)]
        }
        precondition(requests[number] == nil, "request \(number) is begun twice")
        requests[number] = Request(partition: partition, bytes: bytes, deadline: deadline, isPatient: isPatient)
        self.bytes += bytes
        push(number)
        return takeOutbox()
    }

    /// Notes a node's answer. Returns false if the request has already ended, or has gone to another leader.
    package mutating func acceptAnswer(_ number: UInt64, by node: NodeID) -> Bool {
        (requests[number]?.sentTo ?? node) == node && remove(number) != nil
    }

    /// The node doesn't lead, or has stopped leading with the request in its log.
    package mutating func turnedDown(_ number: UInt64, by node: NodeID, at now: MonotonicTime) {
        guard requests[number]?.sentTo == node else { return }
        markForResend(number)
        retryAt = retryAt ?? now + Self.retryTime
    }

    /// Drops a request whose caller has stopped waiting.
    package mutating func withdraw(_ number: UInt64) -> [JobRequestDirective] {
        remove(number)?.sentTo.map { [.recall(number, from: $0)] } ?? []
    }

    /// Schedules a retry for a request that could not be sent.
    package mutating func handleUnsent(_ number: UInt64, at now: MonotonicTime) {
        guard requests[number] != nil else { return }
        requests[number]?.sentTo = nil
        retryAt = retryAt ?? now + Self.retryTime
    }

    private mutating func remove(_ number: UInt64) -> Request? {
        guard let request = requests.removeValue(forKey: number) else { return nil }
        bytes -= request.bytes
        return request
    }

    private mutating func end(_ number: UInt64, _ end: JobRequestEnd) {
        guard remove(number) != nil else { return }
        outbox.append(.end(number, end))
    }

    /// Sends a request that waits, if its leader can be reached.
    private mutating func push(_ number: UInt64) {
        guard let request = requests[number], request.sentTo == nil else { return }
        switch route(of: request.partition) {
        case .leader(let leader):
            requests[number]?.sentTo = leader
            outbox.append(.send(number, to: leader))
        case .awaited: break
        case .blocked(let outage):
            if !request.isPatient { end(number, .unavailable(outage, mayStand: request.mayStand)) }
        }
    }

    private mutating func pushAll() {
        for number in requests.keys.sorted() { push(number) }
    }

    private mutating func takeOutbox() -> [JobRequestDirective] {
        defer { outbox = [] }
        return outbox
    }
}

// MARK: - Events while requests are pending

extension JobRequestTable {
    package mutating func changed(_ routes: [JobRoute]) -> [JobRequestDirective] {
        guard routes != self.routes else { return [] }
        self.routes = routes
        for (number, request) in requests where request.sentTo != nil {
            if request.sentTo != route(of: request.partition).leader { markForResend(number) }
        }
        pushAll()
        return takeOutbox()
    }

    /// A link to that node has broken: answers may have been lost with it.
    package mutating func handleLinkLost(_ node: NodeID, at now: MonotonicTime) {
        for (number, request) in requests where request.sentTo == node { markForResend(number) }
        retryAt = retryAt ?? now + Self.retryTime
    }

    private mutating func markForResend(_ number: UInt64) {
        requests[number]?.sentTo = nil
        requests[number]?.mayStand = true
    }

    /// Ends overdue requests. To be called every few milliseconds while there are requests.
    package mutating func tick(at now: MonotonicTime) -> [JobRequestDirective] {
        for number in requests.filter({ $0.value.deadline <= now }).keys.sorted() {
            guard let request = requests[number] else { continue }
            if let node = request.sentTo { outbox.append(.recall(number, from: node)) }
            let mayStand = request.mayStand || request.sentTo != nil
            if case .blocked(let outage) = route(of: request.partition) {
                end(number, .unavailable(outage, mayStand: mayStand))
            } else {
                end(number, .late(mayStand: mayStand))
            }
        }
        if let retryAt, retryAt <= now {
            self.retryAt = nil
            pushAll()
        }
        return takeOutbox()
    }
}
