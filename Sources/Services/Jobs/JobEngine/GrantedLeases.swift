package import Cluster
import DequeModule
package import Reactor

/// The lease requests that a leader has recently granted (job rule: repeated leases). A pure core.
///
/// A request's first copy can arrive after its resend was served. The partition then only repeats the grant, or what is
/// left of it. If the copy waited for jobs, it would use up wake-ups without ever taking a job.
package struct GrantedLeases: Sendable {
    private var partitions: [WriteID: JobPartitionID] = [:]
    /// The keys of `partitions`, oldest first.
    private var grants: Deque<(id: WriteID, time: MonotonicTime)> = []

    /// As long as a partition remembers the outcome of a request.
    package static let keptTime = Interval.minutes(2)
    package static let countMax = 100_000

    package init() {}

    package mutating func note(_ id: WriteID, in partition: JobPartitionID, at now: MonotonicTime) {
        guard partitions.updateValue(partition, forKey: id) == nil else { return }
        grants.append((id, now))
        forgetOld(at: now)
    }

    /// If `call` was granted, returns the call that only repeats that grant: it neither waits nor looks elsewhere.
    package mutating func repetition(of call: LeaseCall, at now: MonotonicTime) -> LeaseCall? {
        forgetOld(at: now)
        guard let partition = partitions[call.id], let part = call.parts.first(where: { $0.partition == partition })
        else { return nil }
        return LeaseCall(id: call.id, waits: false, parts: [part])
    }

    private mutating func forgetOld(at now: MonotonicTime) {
        while let oldest = grants.first, grants.count > Self.countMax || oldest.time + Self.keptTime <= now {
            partitions[grants.removeFirst().id] = nil
        }
    }
}
