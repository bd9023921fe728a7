import Cluster
package import Host
import JobEngine
import Logging
import Raft
package import Reactor
package import Web

/// Stages a backup's job files on this node's disk, then has the cluster agree to restart all partitions from them.
/// Nothing changes before that agreement. Afterwards the logs are copied to their owners like any others.
package final class JobRestore: RestoreSink {
    private let parts: JobService.Parts
    private let pausesQueues: Bool
    private let files: [RestoredFile]
    /// The log id of each fully restored file.
    private var logs: [JobPartitionID: UInt64] = [:]
    private var jobs: [UInt16: Int] = [:]
    private var durableKeys: [UInt16: Int] = [:]
    /// The backup's cache may hold the keys of its database 0, and these go to a durable database here.
    private var movesKeys = false
    private var random = LoopRandom()
    /// The files have to be removed if the restore ends now.
    private var isStaging = false

    /// How long the other nodes have to answer.
    private static let answerTime = Interval.seconds(15)

    package init(_ node: NodeContext, pausesQueues: Bool) throws(Problem) {
        parts = try JobService.of(node).partsForBackup()
        self.pausesQueues = pausesQueues
        let all = parts.partitions.all
        files = all.compactMap { partition in partition.file.map { RestoredFile($0, partition.id, of: all.count) } }
    }

    private var held: HeldPartitions { parts.partitions }

    package func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) {
        switch block {
        case .header(let header):
            movesKeys = header.hasCache && header.format != .allDurable
            guard header.jobPartitions == files.count else {
                let detail =
                    "The backup has \(header.jobPartitions) job partitions and this cluster \(files.count). Set "
                    + "jobPartitions to \(header.jobPartitions), and start the nodes with empty data directories."
                return completion(Problem(.conflict, detail))
            }
            // Check before fencing off new jobs, so that a restore sent to a cluster in use does not disturb it.
            findObjection { [self] problem in
                if problem == nil {
                    held.isRestoring = true
                    isStaging = true
                }
                completion(problem)
            }
        case .jobs(let piece): stage(piece, completion)
        case .end:
            findObjection { [self] problem in
                if let problem { return completion(problem) }
                commit(completion)
            }
        case .settings, .cache, .failure: completion(nil)
        }
    }

    package func close() {
        held.isRestoring = false
        guard isStaging else { return }
        for file in files { file.discard() }
    }

    package func write(to json: inout JSONWriter) {
        json.member("jobs", jobs.values.reduce(0, +))
        json.member("groupKeys", durableKeys.values.reduce(0, +))
        let losses = files.reduce(into: JobDamage()) { $0.add($1.losses) }
        let rebuilt = files.compactMap(\.rebuilt)
        var warnings = rebuilt.map { "job partition \($0.partition.rawValue) was damaged, and has been rebuilt" }
        warnings += rebuilt.flatMap(\.notes)
        if !losses.finished.isEmpty, !losses.isSerious { warnings.append("the backup has lost \(losses)") }
        if jobs.values.reduce(0, +) + durableKeys.values.reduce(0, +) == 0, !movesKeys {
            warnings.append("the backup has no jobs and no durable keys. If you expected some, try an older one")
        }
        if !warnings.isEmpty { json.array("warnings") { json in for warning in warnings { json.string(warning) } } }

        let details = (losses.isSerious ? [losses.description] : []) + rebuilt.flatMap(\.omissions)
        guard !details.isEmpty else { return }
        json.object("losses") { json in
            json.member("jobs", losses.payloads.count + losses.steps.count + rebuilt.reduce(0) { $0 + $1.goneCount })
            json.array("databases") { json in for number in losses.databases.sorted() { json.integer(Int(number)) } }
            json.member("detail", details.joined(separator: ", "))
        }
    }

    private func findObjection(completion: @escaping (Problem?) -> Void) {
        let roster = parts.cluster.view.snapshot.roster.nodes.map(\.id)
        let missing = roster.filter { $0 != held.own.id && held.peers.linked[$0] == nil }
        guard missing.isEmpty else {
            return completion(Problem(.noQuorum, "A restore needs all nodes, and \(missing.phrase) can't be reached."))
        }

        let databases = parts.cluster.node.live.durableDatabases
        let logCalls = databases.map { DurableLogCall(database: $0.shown.value, .figures) }
        let queries =
            held.all.map { ($0.id, JobQuery.queues) }
            + logCalls.map { ($0.partition(of: held.all.count), .durable($0)) }
        var problem: Problem?
        var count = 0
        var keys = 0
        let countdown = Countdown(from: queries.count) {
            let data = count > 0 ? "\(count) jobs, finished ones included" : "\(keys) keys in durable databases"
            var detail = "This cluster holds \(data). Restore into one that has none."
            if count == 0 { detail += " Open pages write tribe:channels:log, unless jobs.awaitRestore is set." }
            completion(count + keys > 0 ? Problem(.conflict, detail) : problem)
        }

        for (partition, query) in queries {
            parts.forwarder.begin(.query(query), in: partition, time: Self.answerTime) { reply in
                problem = problem ?? Problem(reply)
                if case .answer(.queues(let queues)) = reply { count += queues.flatMap(\.counts).reduce(0, +) }
                if case .answer(.durable(let log)) = reply { keys += log.state.size.keys }
                countdown.arrive()
            }
        }
    }

    private func stage(_ piece: BackupBlock.JobPiece, _ completion: @escaping (Problem?) -> Void) {
        let id = JobPartitionID(rawValue: piece.partition)
        let file = files[Int(piece.partition)]
        let isLast = piece.offset + UInt64(piece.bytes.count) == piece.size
        let logID = isLast && piece.size > 0 ? random.next() : nil
        logs[id] = logID
        jobs[piece.partition] = piece.jobs.values.reduce(0, +)

        held.loop.offload { [own = held.own, now = held.loop.now, pausesQueues] in
            Result { () throws(JobStoreError) in
                guard piece.size > 0 else { return file.discard() }
                try file.append(piece.bytes, at: piece.offset)
                if let logID { try file.finish(logID: logID, as: own, pausesQueues: pausesQueues, now: now) }
            }
        } completion: { [self] result in
            durableKeys[piece.partition] = file.durableKeys
            guard case .failure(let failure) = result else { return completion(objection(to: file)) }
            let cause = failure.isDamage ? "was damaged when the backup was made" : "cannot be restored"
            completion(Problem(.storageFailed, "Job partition \(id.rawValue) \(cause): \(failure)."))
        }
    }

    /// Job tables 12 must not come into a cluster whose gate 15 is shut, nor tables 13 while gate 16 is.
    private func objection(to file: RestoredFile) -> Problem? {
        let isGateOpen = file.machineVersion >= .overrides ? held.isUpgradeFinished : held.allowsTables12
        guard file.machineVersion >= .gates, isGateOpen != true else { return nil }
        return Problem(
            .conflict, "The backup is from after an upgrade's finish. Run `tribe upgrade finish` here first.")
    }

    private func commit(_ completion: @escaping (Problem?) -> Void) {
        let founders = Dictionary(uniqueKeysWithValues: held.all.map { ($0.id, held.own.id) })
        // Keep the files: the new manifest may take effect even if this node stops waiting for it.
        isStaging = false
        parts.keeper.giveUp([], founders: founders, logs: logs, time: Self.answerTime) { [self] isInForce in
            guard isInForce, let manifest = parts.keeper.manifest, logs.allSatisfy({ manifest[$0].logID == $1 }) else {
                return completion(Problem(.deadline, "The other nodes have not agreed in time. Run the restore again."))
            }
            held.isRestoring = false
            held.logger.info("a backup was restored", metadata: ["jobs": "\(jobs.values.reduce(0, +))"])
            completion(nil)
        }
    }
}
