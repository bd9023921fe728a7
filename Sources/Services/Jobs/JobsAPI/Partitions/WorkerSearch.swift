import Cluster
import Host
import JobEngine
import Reactor

/// A worker's lease request. It makes sure that the worker runs one suspect at a time across all partitions, since a
/// crash kills all that a process runs (job rule: poison jobs). Used on the first loop.
///
/// A partition knows only its own suspects. So when one grants a suspect, the others are asked whether the worker runs
/// one already, and if so the new one is given back. Of two grants at once, at least one finds the other. The partition
/// of the running suspect is the worker's *host*, and the others skip their suspects until it has none. Requests that
/// meet no suspect are a single `LeaseSearch`.
final class WorkerSearch {
    /// What the searches of a node share.
    final class Context {
        let calls: JobForwarder
        let partitions: [JobPartitionID]
        let loop: EventLoop
        /// By worker. Only a hint, which spares grants that would be given back.
        fileprivate var hosts: [String: JobPartitionID] = [:]

        init(_ calls: JobForwarder, partitions: [JobPartitionID], loop: EventLoop) {
            self.calls = calls
            self.partitions = partitions
            self.loop = loop
        }
    }

    private let context: Context
    private let parts: [LeaseCall.Part]
    /// When to stop waiting for jobs.
    private var deadline: MonotonicTime
    private let time: Interval
    private var search: LeaseSearch?
    private var hasGivenBack = false
    /// Nil once the request has ended.
    private var completion: ((JobReply) -> Void)?

    private static let hostsMax = 10_000
    /// A partition that takes longer counts as having no suspect, so that its outage stops no other queue.
    private static let askTime = Interval.milliseconds(400)
    /// Milliseconds until a waiting request asks its host again. They vary, so that two requests that have given way to
    /// each other do not meet again.
    private static let pauses: ClosedRange<UInt64> = 250...1_000

    /// `wait` is how long to wait for jobs, and `time` is the timeout for a node's answer.
    init(
        _ parts: [LeaseCall.Part], wait: Interval, time: Interval, _ context: Context,
        completion: @escaping (JobReply) -> Void
    ) {
        self.parts = parts
        self.time = time
        self.context = context
        self.completion = completion
        deadline = context.loop.monotonicNow + wait
    }

    private var worker: String { parts[0].request.worker }
    private var waitLeft: Interval { deadline.since(min(context.loop.monotonicNow, deadline)) }

    func start() {
        guard !context.hosts.isEmpty, let host = context.hosts[worker], parts.contains(where: { $0.partition != host })
        else { return searchJobs(host: nil) }
        findHost(among: [host]) { [self] found in
            if found == nil, context.hosts[worker] == host { context.hosts[worker] = nil }
            searchJobs(host: found)
        }
    }

    func withdraw() {
        completion = nil
        search.take()?.withdraw()
    }

    /// Ends a waiting request with no jobs, because the node is about to stop.
    func endWaiting() {
        deadline = .zero
        search?.endWaiting()
    }

    private func searchJobs(host: JobPartitionID?) {
        guard completion != nil else { return }
        var parts = parts
        var wait = waitLeft
        if let host {
            for index in parts.indices { parts[index].request.skipsPoisonSuspects = parts[index].partition != host }
            var random = LoopRandom()
            wait = min(wait, .milliseconds(.random(in: Self.pauses, using: &random)))
        }

        let search = LeaseSearch(parts, wait: wait, time: time, context.calls, loop: context.loop) { [self] reply in
            self.search = nil
            guard case .answer(.leased(let jobs)) = reply else { return end(reply) }
            if jobs.contains(where: \.terms.isPoisonSuspect) { return checkPoisonSuspect(among: jobs) }
            if jobs.isEmpty, host != nil, waitLeft > .zero { start() } else { end(reply) }
        }
        self.search = search
        search.start()
    }

    private func checkPoisonSuspect(among jobs: [LeasedJob]) {
        let own = jobs[0].id.jobPartition
        findHost(among: context.partitions.filter { $0 != own }) { [self] host in
            guard completion != nil else { return context.calls.releaseJobs(.leased(jobs)) }
            if context.hosts.count >= Self.hostsMax { context.hosts = [:] }
            context.hosts[worker] = host ?? own
            guard let host else { return end(.answer(.leased(jobs))) }

            context.calls.releaseJobs(.leased(jobs.filter(\.terms.isPoisonSuspect)))
            let sound = jobs.filter { !$0.terms.isPoisonSuspect }
            guard sound.isEmpty, !hasGivenBack || waitLeft > .zero else { return end(.answer(.leased(sound))) }
            hasGivenBack = true
            searchJobs(host: host)
        }
    }

    /// Finds a partition in which the worker runs a suspect.
    private func findHost(among partitions: [JobPartitionID], completion: @escaping (JobPartitionID?) -> Void) {
        guard !partitions.isEmpty else { return completion(nil) }
        var host: JobPartitionID?
        let countdown = Countdown(from: partitions.count) { completion(host) }
        for partition in partitions {
            context.calls.begin(.query(.suspect(worker: worker)), in: partition, time: min(time, Self.askTime)) {
                if case .answer(.runsPoisonSuspect) = $0 { host = partition }
                countdown.arrive()
            }
        }
    }

    private func end(_ reply: JobReply) { completion.take()?(reply) }
}
