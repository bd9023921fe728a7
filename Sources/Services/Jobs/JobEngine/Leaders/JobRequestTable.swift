package import Cluster

// The requests of this node about jobs, on their way to the nodes that lead the partitions.
//
// A request is answered once. Until then it is sent again whenever its answer may have been lost: the leader knows it
// by its id and does nothing twice (Job rule 5). While a leader is elected, requests wait; once a majority is
// unreachable they end, and say whether the change may have been made (rule 8). Patient ones, which are leases of
// workers that wait for work, are kept until their time is over, so that no worker idles after an outage (rule 30).

/// The reason a request ended without an answer.
package enum JobRequestEnd: Hashable, Sendable {
    /// `mayStand`: the leader may have done what it was asked for.
    case unavailable(JobOutage, mayStand: Bool)
    case late(mayStand: Bool)
    case full
}

package enum JobRequestDirective: Hashable, Sendable {
    /// If it does not leave: `unsent`.
    case send(UInt64, to: NodeID)
    /// Nobody waits for its answer any more.
    case recall(UInt64, from: NodeID)
    case end(UInt64, JobRequestEnd)
}

/// A pure core. Times are monotonic milliseconds.
package struct JobRequestTable: Sendable {
    private struct Request: Sendable {
        let partition: JobPartitionID
        let bytes: Int
        let deadline: UInt64
        let isPatient: Bool
        /// Where it is; nil: it waits to be sent.
        var sentTo: NodeID?
        /// It was sent before, and nothing has come back.
        var mayStand = false
    }

    private var requests: [UInt64: Request] = [:]
    /// By partition; none: jobs have not begun.
    package private(set) var routes: [JobRoute] = []
    private var bytes = 0
    private var outbox: [JobRequestDirective] = []
    /// When what waits is to be tried again.
    private var retryAt: UInt64?

    /// Bytes of requests that are not answered.
    package static let bytesMax = 64 << 20
    package static let countMax = 100_000
    /// Milliseconds until a request is tried again that did not leave.
    package static let retryTime: UInt64 = 20

    package init() {}

    package var isEmpty: Bool { requests.isEmpty }

    package func route(of partition: JobPartitionID) -> JobRoute {
        Int(partition.rawValue) < routes.count ? routes[Int(partition.rawValue)] : .awaited
    }
}

// MARK: - Requests

extension JobRequestTable {
    /// - Parameters:
    ///   - number: of the caller's choice, above all before.
    ///   - isPatient: it waits for its leader however long that takes.
    package mutating func begin(
        _ number: UInt64, _ partition: JobPartitionID, bytes: Int, deadline: UInt64, isPatient: Bool = false,
        at now: UInt64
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

    /// A node has answered. False: nobody waits for that, or the request has gone on to the next leader.
    package mutating func answered(_ number: UInt64, by node: NodeID) -> Bool {
        (requests[number]?.sentTo ?? node) == node && remove(number) != nil
    }

    /// The node doesn't lead, or has stopped leading with the request in its log.
    package mutating func turnedDown(_ number: UInt64, by node: NodeID, at now: UInt64) {
        guard requests[number]?.sentTo == node else { return }
        takeBack(number)
        retryAt = retryAt ?? now + Self.retryTime
    }

    /// Its caller waits no longer.
    package mutating func withdraw(_ number: UInt64) -> [JobRequestDirective] {
        remove(number)?.sentTo.map { [.recall(number, from: $0)] } ?? []
    }

    /// It did not leave.
    package mutating func unsent(_ number: UInt64, at now: UInt64) {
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
            if request.sentTo != route(of: request.partition).leader { takeBack(number) }
        }
        pushAll()
        return takeOutbox()
    }

    /// A link to that node has broken: answers may have been lost with it.
    package mutating func lost(_ node: NodeID, at now: UInt64) {
        for (number, request) in requests where request.sentTo == node { takeBack(number) }
        retryAt = retryAt ?? now + Self.retryTime
    }

    private mutating func takeBack(_ number: UInt64) {
        requests[number]?.sentTo = nil
        requests[number]?.mayStand = true
    }

    /// Ends what is late. To be called every few milliseconds while there are requests.
    package mutating func tick(at now: UInt64) -> [JobRequestDirective] {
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
