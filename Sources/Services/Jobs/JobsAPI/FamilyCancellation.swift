import Cluster
import Host
import JobEngine
import Reactor
import Web

/// `POST /v1/jobs/{id}/cancel`: cancels a job, and then its unfinished descendants (job rule: cascading cancellation).
///
/// Each job is cancelled by an entry of its own, before its children are listed. So no job spawns children that the
/// walk misses, and none is woken by the end of its children. The walk keeps no state: a repeated request passes
/// through the jobs that have finished, and finds the rest.
struct FamilyCancellation {
    private let call: JobExchange
    private(set) var cancelledCount = 0
    /// The parents whose children are being listed, each with its place in that list. The last one is next.
    private var pending: [(parent: JobID, position: JobPosition?)] = []

    /// Each job is read whole, for the payload that tells a follow-up from a child.
    static let batchMax = 32

    init(_ call: JobExchange) { self.call = call }

    /// - Parameter insists: it is no conflict if the job has finished, and nothing is left to cancel.
    static func perform(_ id: JobID, _ call: JobExchange, insists: Bool, isForced: Bool) async throws {
        var walk = FamilyCancellation(call)
        let root = try await walk.cancel([id], isForced: isForced).first
        walk.cancelledCount = 0
        if root == nil || root?.children != nil {
            guard try await walk.cancelDescendants(of: id, in: root?.summary.queue) else { return }
        }

        // The job may have been removed since an earlier request was interrupted.
        guard let root else {
            let rest = walk.cancelledCount > 0 ? " \(walk.cancelledCount) of its descendants were cancelled." : ""
            throw Problem(.notFound, "There is no such job.\(rest)")
        }
        guard insists || root.summary.state == .cancelled || walk.cancelledCount > 0 else {
            throw Problem(JobRefusal.conflict)
        }
        call.answer { [count = walk.cancelledCount] json in
            root.summary.write(to: &json)
            json.member("cancelledChildren", count)
        }
    }

    /// Returns false if the time was up, or the client had gone, before the walk's end.
    mutating func cancelDescendants(of id: JobID, in queue: String?, until end: MonotonicTime = .never) async throws
        -> Bool
    {
        pending = [(id, nil)]
        while let (parent, position) = pending.popLast() {
            guard call.mayGoOn(until: end) else { return false }
            call.allow(wait: .zero)
            try await cancelChildren(of: parent, after: position, in: queue)
        }
        return true
    }

    private mutating func cancelChildren(of parent: JobID, after position: JobPosition?, in queue: String?) async throws
    {
        var filter = JobFilter()
        filter.queue = queue
        filter.tag = parent.parentTag
        // A family lives in one queue, and so in one partition.
        let partition = call.jobPartition(of: parent)
        let answer = try await call.ask(.list(filter, after: position, limit: Self.batchMax), in: partition)
        guard case .jobs(let listed, let next) = answer else { throw Problem.unexpectedAnswer }
        if let next { pending.append((parent, next)) }

        let children = try await call.details(of: listed.map(\.id)).filter { !$0.isFollowUp(of: parent) }
        let finished = children.filter(\.summary.state.isSettled)
        let ended = try await cancel(children.filter { !$0.summary.state.isSettled }.map(\.summary.id))
        pending += (finished + ended).filter { $0.children != nil }.map { ($0.summary.id, nil) }
    }

    /// Returns the jobs as they are afterwards, including those that had finished by themselves.
    mutating func cancel(_ ids: [JobID], isForced: Bool = false) async throws -> [JobDetails] {
        var ended: [JobDetails] = []
        var finished: [JobID] = []
        let commands = ids.map { (JobCommand.cancel($0, isForced: isForced), call.jobPartition(of: $0)) }
        for (id, reply) in zip(ids, await call.jobs.run(commands, time: call.time)) {
            if case .answer(.refused(let refusal)) = reply, refusal == .conflict || refusal == .notFound {
                finished.append(id)
            } else if case .job(let job) = try reply.answer {
                ended.append(job)
            }
        }
        cancelledCount += ended.count
        return ended + (try await call.details(of: finished))
    }
}

extension JobExchange {
    /// Leaves out the jobs that no longer exist. It uses one query for each, which leaders of every release understand.
    func details(of ids: [JobID]) async throws -> [JobDetails] {
        try await jobs.ask(ids.map { (.job($0), jobPartition(of: $0)) }, time: time).compactMap { reply in
            if case .answer(.refused(.notFound)) = reply { return nil }
            guard case .job(let details) = try reply.answer else { throw Problem.unexpectedAnswer }
            return details
        }
    }
}

extension JobDetails {
    /// Follow-ups have their parent's tag too. Only the payload that the machine gives them tells them from children.
    func isFollowUp(of parent: JobID) -> Bool { FollowUpPayload.isOne(payload, of: parent) }
}
