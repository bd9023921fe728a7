import Cluster
import Host
import JobEngine
import Raft
package import Reactor
import Settings
import Synchronization
package import Web

extension JobService {
    /// At most this many queues get their own metrics. The rest are combined under the name `(others)`.
    private static let queuesMax = 100
    private static let sequenceWaitMax = Interval.minutes(15)

    /// The queues that are reported under one value of the label `queue`.
    private struct Row {
        let name: String
        let queues: [QueueFigures]
    }

    package func gatherMetrics() async -> [MetricFamily] {
        parts?.partitions.times.makeRoom(at: loop.monotonicNow)
        let storage = storage + automation + (parts?.partitions.times.families(at: loop.monotonicNow) ?? [])
        return await withCheckedContinuation { waiter in
            collectFigures { [self] queues, partitions in
                parts?.pusher.forgetIdleFailures(among: queues)
                waiter.resume(returning: families(of: queues) + [Self.reported(partitions)] + storage)
            }
        }
    }

    /// Collects queue figures from the partitions that this node leads. Skips any that is still catching up, because
    /// its figures would go back in time.
    private func collectFigures(completion: @escaping ([QueueFigures], _ from: [JobPartitionID]) -> Void) {
        let led = parts?.partitions.all.map(\.status).filter(\.isLeader) ?? []
        let current = led.filter { $0.copy?.hasCaughtUp == true }
        var queues: [QueueFigures] = []
        var missing: Int = current.count
        // Partitions without a file have never had a job.
        var answered = led.filter { $0.copy == nil }.map(\.id)
        guard missing > 0 else { return completion([], answered) }

        for partition in current {
            parts?.partitions[partition.id]?.peek(.queues) { answer in
                if case .queues(let more) = answer {
                    queues += more
                    answered.append(partition.id)
                }
                missing -= 1
                if missing == 0 { completion(queues, answered) }
            }
        }
    }

    private static func reported(_ partitions: [JobPartitionID]) -> MetricFamily {
        var family = MetricFamily(
            MetricName.jobsPartitionReported, .gauge, "1 for each job partition whose queues are among these metrics.",
            merging: .highest)
        for number in partitions.map(\.rawValue).sorted() { family.add(1, ("partition", String(number))) }
        return family
    }

    /// During a handover two nodes may report the same queue, so its figures must not be summed across nodes. The
    /// figures of `(others)` must be summed, so they go into a second family of the same name.
    private func families(of queues: [QueueFigures]) -> [MetricFamily] {
        let ranked = queues.sorted { ($1.weight, $0.name) < ($0.weight, $1.name) }
        let named = ranked.prefix(Self.queuesMax)
        let others = ranked.dropFirst(Self.queuesMax)
        let rows = named.map { Row(name: $0.name, queues: [$0]) }
        var families = Self.sizes(rows, .highest, now: loop.now) + totals(rows, .highest) + trouble(rows)
        if !others.isEmpty {
            let rest = [Row(name: "(others)", queues: Array(others))]
            families += Self.sizes(rest, .sum, now: loop.now) + totals(rest, .sum) + trouble(rest)
        }
        return families + [waiting(Set(named.map(\.name)))]
    }

    private static func sizes(_ rows: [Row], _ merging: MetricFamily.Merging, now: WallTime) -> [MetricFamily] {
        var jobs = MetricFamily(
            MetricName.jobs, .gauge, "Jobs of the partitions that this node leads, by queue and state.",
            merging: merging)
        var ages = MetricFamily(
            MetricName.jobsOldestReadySeconds, .gauge, "How long the oldest ready job of a queue has been ready.",
            merging: .highest)
        var dead = MetricFamily(
            MetricName.jobsDeadRecently, .gauge, "Jobs that died in the last 5 minutes, up to 1,000.", merging: merging)
        var paused = MetricFamily(
            MetricName.jobsPaused, .gauge, "1 while a queue is paused, else 0.", merging: .highest)

        for row in rows {
            paused.add(row.queues.allSatisfy(\.isPaused) ? 1 : 0, ("queue", row.name))
            for state in JobState.allCases {
                let count = row.queues.reduce(0) { $0 + $1.count(of: state) }
                jobs.add(count, ("queue", row.name), ("state", state.word))
            }
            dead.add(row.queues.reduce(0) { $0 + $1.deadRecently }, ("queue", row.name))
            let oldest = row.queues.compactMap(\.oldestReadyAt).min()
            ages.add(oldest.map { Double(now.since($0).milliseconds) / 1e3 } ?? 0, ("queue", row.name))
        }
        return [jobs, ages, dead, paused]
    }

    private var ledCopies: [QueuePartition.OpenCopy] {
        parts?.partitions.all.map(\.status).filter(\.isLeader).compactMap(\.copy) ?? []
    }

    private func totals(_ rows: [Row], _ merging: MetricFamily.Merging) -> [MetricFamily] {
        let copies = ledCopies
        func counter(_ name: String, _ help: String, _ value: (QueueFigures) -> UInt64) -> MetricFamily {
            var family = MetricFamily(name, .counter, help, merging: merging)
            for row in rows { family.add(row.queues.reduce(0) { $0 + value($1) }, ("queue", row.name)) }
            return family
        }
        return [
            counter(MetricName.jobsEnqueued, "Jobs enqueued.") { $0.enqueued },
            counter(MetricName.jobsCompleted, "Jobs completed.") { $0.completed },
            counter(MetricName.jobsFailed, "Attempts that failed.") { $0.failed },
            counter(MetricName.jobsWaits, "Runs that ended in a wait, since the queue's leader started.") { queue in
                copies.reduce(0) { $0 + $1.waitCounts[queue.name, default: 0] }
            },
            counter(MetricName.jobsExpired, "Jobs that expired, since the queue's leader took over.") { queue in
                copies.reduce(0) { $0 + $1.expiries.count(of: queue.name) }
            },
        ]
    }

    private func trouble(_ rows: [Row]) -> [MetricFamily] {
        let expiries = ledCopies.map(\.expiries)
        let now = loop.monotonicNow
        var expiring = MetricFamily(
            MetricName.jobsExpiring, .gauge, "1 for 5 minutes after a job has expired, unless it was a schedule's.",
            merging: .highest)
        for row in rows {
            let isRecent = row.queues.contains { queue in expiries.contains { $0.isRecent(in: queue.name, at: now) } }
            expiring.add(isRecent ? 1 : 0, ("queue", row.name))
        }
        var details = MetricFamily.alertDetails
        let alerted = failing(rows, &details) + [Self.stalledKeys(rows, now: loop.now, &details)]
        return alerted + [details, expiring] + Self.sequences(rows, now: loop.now)
    }

    private static func stalledKeys(_ rows: [Row], now: WallTime, _ details: inout MetricFamily) -> MetricFamily {
        var ages = MetricFamily(
            MetricName.jobsStalledKeySeconds, .gauge,
            "The longest time for which running jobs have filled a limit key, while none started and others were held.",
            merging: .highest)
        for row in rows {
            let stalled = row.queues.filter { !$0.isPaused }.compactMap(\.stalledKey).min { $0.since < $1.since }
            ages.add(stalled.map { Double(now.since($0.since).milliseconds) / 1e3 } ?? 0, ("queue", row.name))
            guard let stalled else { continue }
            details.add(detail: stalled.name, brief: stalled.name, to: ages.name, ("queue", row.name))
        }
        return ages
    }

    private static func sequences(_ rows: [Row], now: WallTime) -> [MetricFamily] {
        var ages = MetricFamily(
            "tribe_jobs_oldest_sequence_seconds", .gauge,
            "The longest time for which a first job that is not scheduled has held up its sequence.", merging: .highest)
        var stuck = MetricFamily(
            MetricName.jobsSequenceStuck, .gauge,
            "1 while a dead job blocks a sequence, or one job has held it up for 15 minutes outside a pause.",
            merging: .highest)
        func age(of queue: QueueFigures) -> Interval { queue.oldestSequenceAt.map(now.since) ?? .zero }
        for row in rows {
            ages.add(Double(row.queues.map(age).max()?.milliseconds ?? 0) / 1e3, ("queue", row.name))
            let isStuck = row.queues.contains {
                $0.blockedSequences > 0 || (age(of: $0) > sequenceWaitMax && !$0.isPaused)
            }
            stuck.add(isStuck ? 1 : 0, ("queue", row.name))
        }
        return [ages, stuck]
    }

    private func failing(_ rows: [Row], _ details: inout MetricFamily) -> [MetricFamily] {
        let failures = ledCopies.map(\.failures)
        func summary(of queues: [QueueFigures], isBrief: Bool) -> String? {
            queues.compactMap { queue in
                failures.compactMap { $0.summary(of: queue.name, isBrief: isBrief) }.first
                    ?? parts?.pusher.failures.summary(of: queue.name)
            }.first
        }
        func gauge(_ name: String, _ help: String, isPushed: Bool) -> MetricFamily {
            var family = MetricFamily(name, .gauge, help, merging: .highest)
            for row in rows {
                let queues = row.queues.filter { ($0.setup?.rules.isPushed == true) == isPushed }
                guard !queues.isEmpty else { continue }
                let detail = summary(of: queues, isBrief: false)
                family.add(detail == nil ? 0 : 1, ("queue", row.name))
                guard let detail, let brief = summary(of: queues, isBrief: true) else { continue }
                details.add(detail: detail, brief: brief, to: name, ("queue", row.name))
            }
            return family
        }

        let worked = gauge(
            MetricName.jobsFailing, "1 while the jobs of a queue with workers keep failing, else 0.", isPushed: false)
        let pushed = gauge(
            MetricName.pushFailing, "1 while the pushes of a queue keep failing, else 0.", isPushed: true)
        return [worked, pushed]
    }

    private func waiting(_ named: Set<String>) -> MetricFamily {
        var family = MetricFamily(
            MetricName.jobsWaitingWorkers, .gauge, "Workers of all nodes that wait here for jobs of a queue.")
        var others = 0
        for (queue, count) in parts?.leases.waitingWorkers ?? [] {
            if named.contains(queue) { family.add(count, ("queue", queue)) } else { others += count }
        }
        if others > 0 { family.add(others, ("queue", "(others)")) }
        return family
    }

    private var storage: [MetricFamily] {
        let partitions = parts?.partitions.all ?? []
        let isOutranked = parts?.partitions.outrankedBy.isEmpty == false
        let statuses = partitions.map(\.status)
        let statistics = statuses.compactMap(\.copy?.statistics)
        let isTroubled = partitions.map { $0.assumeIsolated { $0.report?.trouble != nil || $0.divergedFile != nil } }
        return [
            MetricFamily(
                MetricName.jobsPartitionsLed, .gauge, "Job partitions that this node leads.",
                statuses.count(where: \.isLeader)),
            MetricFamily(
                MetricName.jobsPartitionsFailed, .gauge,
                "Job partitions of this node whose file or disk needs attention.",
                isTroubled.count { $0 || isOutranked }),
            gauge(
                of: .noQuorum, MetricName.jobsPartitionsWithoutQuorum, "Job partitions that have lost their majority."),
            gauge(
                of: .atRisk, MetricName.jobsPartitionsAtRisk,
                "Job partitions with too few undamaged replicas, or no leader."),
            MetricFamily(
                "tribe_jobs_commits_total", .counter, "Transactions of job files. Syncs of redo files do not count.",
                statistics.reduce(0) { $0 + $1.commits }),
            MetricFamily(
                "tribe_jobs_file_bytes", .gauge, "Size of the job files of this node.",
                statistics.reduce(0) { $0 + $1.fileBytes }),
            diskFull(statistics),
        ]
    }

    private func diskFull(_ statistics: [JobStoreStatistics]) -> MetricFamily {
        var family = MetricFamily(
            MetricName.diskFull, .gauge, "1 while a node's disk has no room for new jobs or durable keys.",
            merging: .highest)
        guard begin.dataDirectory != nil else { return family }
        let node = LoopParts.of(loop).node
        let bytes = node.durableBytes.load(ordering: .relaxed)
        let reserve = parts?.partitions.settings.jobs.diskReserve ?? 0
        let hasRoom = statistics.allSatisfy { $0.hasRoom(forDatabasesOf: bytes, reserve: reserve) }
        // A disk that is quite full has no open files to measure.
        let hasFullCopy = parts?.partitions.reports[node.identity.peer.id]?.copies.values.contains {
            $0.room?.headroom == 0
        }
        family.add(hasRoom && hasFullCopy != true ? 0 : 1, ("member", node.identity.peer.id.text))
        return family
    }

    private var automation: [MetricFamily] {
        guard let parts else { return [] }
        var calls = MetricFamily("tribe_push_calls_total", .counter, "Pushes that this node has made, by outcome.")
        for (outcome, count) in parts.pusher.ended.sorted(by: <) { calls.add(count, ("outcome", outcome)) }

        var stalled = MetricFamily(
            MetricName.jobsAutomationStalled, .gauge,
            "1 while pushes or schedules stand still: after a restore or copy, or without a key or a time zone.",
            merging: .highest)
        stalled.add(parts.notices.isEmpty ? 0 : 1)

        return [
            calls, stalled,
            MetricFamily("tribe_push_calls", .gauge, "Pushes that wait for their answers.", parts.pusher.count),
            MetricFamily(
                "tribe_schedule_ticks_total", .counter, "Ticks of schedules that this node has fired.",
                parts.schedules.ticks),
        ]
    }

    private func gauge(of state: JobPartitionView.State, _ name: String, _ help: String) -> MetricFamily {
        var family = MetricFamily(name, .gauge, help, merging: .highest)
        family.add(parts?.partitions.views.count { $0.state == state } ?? 0)
        return family
    }

    /// Supplies the job partitions to `/v1/cluster/partitions`, which calls this on the first loop.
    package nonisolated func section(_ name: String, on loop: EventLoop) -> [UInt8]? {
        guard name == "jobPartitions", loop === self.loop else { return nil }
        return assumeIsolated { $0.partitionsJSON }
    }

    /// The durable databases whose logs are in `partition`.
    private func databases(in partition: JobPartitionID) -> [UInt8] {
        LoopParts.of(loop).node.live.durableDatabases.map(\.shown.value).filter {
            JobPartitionID(logOf: $0, count: begin.settings.jobPartitions) == partition
        }
    }

    private var partitionsJSON: [UInt8] {
        var json = JSONWriter()
        json.array { json in
            for partitionView in parts?.partitions.views ?? [] {
                json.object { json in
                    partitionView.write(to: &json)
                    json.array("databases") { json in
                        for number in databases(in: partitionView.id) { json.integer(Int(number)) }
                    }
                }
            }
        }
        return json.bytes
    }
}

extension JobPartitionView {
    fileprivate func write(to json: inout JSONWriter) {
        json.member("id", Int(id.rawValue))
        json.member("state", state.rawValue)
        json.member("leader", orNull: leader?.id.text)
        json.member("term", Int(copies.values.map(\.term.rawValue).max() ?? 0))
        json.member("moving", isMoving)
        json.array("copies") { json in
            for member in members.all {
                json.object { json in
                    json.member("node", member.id.text)
                    json.member("voter", members.voters.contains(member))
                    json.key("behind")
                    if let count = behind(member) { json.integer(count) } else { json.null() }
                    if let trouble = trouble(of: member) { json.member("trouble", trouble) }
                }
            }
        }
    }
}

extension QueueFigures {
    /// Ranks the queues, to decide which ones get a row of their own.
    fileprivate var weight: Int {
        [JobState.ready, .held, .leased, .retrying, .scheduled, .dead].reduce(0) { $0 + count(of: $1) }
    }
}
