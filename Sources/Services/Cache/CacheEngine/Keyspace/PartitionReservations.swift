package import Cluster
import DequeModule

/// Controls access to one loop's partitions while multi-loop commands run.
///
/// Such a command requests all its partitions on a loop at once, and visits the loops in ascending order, keeping its
/// reservations. On one loop, two requests have the same order in every queue, since each joins all its queues in one
/// step. Across loops, no command waits for a lower loop. So there is no deadlock (Havender, 1968). A request that
/// briefly needs one reserved partition waits in the same queues.
///
/// A pure core: it returns tickets, and the shell runs their work.
package struct PartitionReservations: Sendable {
    package typealias Ticket = UInt64

    private struct Request {
        let partitions: [PartitionID]
        /// The number of queues in which the request is not first yet.
        var behind: Int
    }

    /// The tickets that hold or wait for each partition, holder first.
    private var queues: [PartitionID: Deque<Ticket>] = [:]
    private var requests: [Ticket: Request] = [:]

    package init() {}

    package var isEmpty: Bool { queues.isEmpty }

    package func isFree(_ partition: PartitionID) -> Bool { queues[partition] == nil }

    /// The number of requests, both waiting and granted.
    package var count: Int { requests.count }

    /// Requests `partitions`, which must be distinct. Returns true if they are granted at once.
    package mutating func request(_ partitions: [PartitionID], _ ticket: Ticket) -> Bool {
        precondition(requests[ticket] == nil && !partitions.isEmpty, "ticket \(ticket) is used twice, or for nothing")
        var behind = 0
        for partition in partitions {
            behind += queues[partition] == nil ? 0 : 1
            queues[partition, default: []].append(ticket)
        }
        requests[ticket] = Request(partitions: partitions, behind: behind)
        return behind == 0
    }

    /// Ends a granted request. Returns the tickets that are granted as a result, in the order of the released
    /// partitions.
    package mutating func release(_ ticket: Ticket) -> [Ticket] {
        guard let request = requests.removeValue(forKey: ticket), request.behind == 0 else {
            preconditionFailure("ticket \(ticket) holds nothing")
        }
        var granted: [Ticket] = []
        for partition in request.partitions {
            guard queues[partition]?.popFirst() == ticket else {
                preconditionFailure("\(partition) is not held by ticket \(ticket)")
            }
            guard let next = queues[partition]?.first else {
                queues[partition] = nil
                continue
            }
            requests[next]!.behind -= 1
            if requests[next]!.behind == 0 { granted.append(next) }
        }
        return granted
    }
}
