import Cluster
package import Host
import JobEngine
import Reactor
package import Web

/// Reads each job partition's file in turn from its leader, as a consistent snapshot. If the leader changes during the
/// transfer, that partition starts over.
package final class JobBackup: BackupSource {
    private let parts: JobService.Parts
    private var left: ArraySlice<JobPartitionID>
    private var random = LoopRandom()
    private var transfer: UInt64 = 0
    private var offset: UInt64 = 0
    /// When the current partition first failed.
    private var troubleSince: MonotonicTime?
    /// When the current partition's file was first found in use by another reader.
    private var busySince: MonotonicTime?
    private var deliveredAt: MonotonicTime

    /// The timeout for one piece, the pause between attempts, and how long to retry a partition.
    private static let pieceTime = Interval.seconds(15)
    private static let pause = Interval.milliseconds(250)
    private static let patience = Interval.minutes(1)
    /// How long to wait for a copy or another backup to finish reading. The leader ends one that makes no progress.
    private static let busyPatience = Interval.hours(6)
    /// Clients and proxies give up on a silent answer.
    private static let silenceMax = Interval.seconds(15)

    package init(_ node: NodeContext) throws(Problem) {
        parts = try JobService.of(node).partsForBackup()
        left = JobService.of(node).partitions[...]
        deliveredAt = parts.partitions.loop.monotonicNow
        if let restoreRefusal { throw restoreRefusal }
    }

    /// The cluster is known to be empty, and its backup must not replace a real one.
    private var restoreRefusal: Problem? {
        guard parts.partitions.isFenced || parts.partitions.isRestoring else { return nil }
        return Problem(.conflict, "A restore is under way, or awaited (jobs.awaitRestore). Make the backup afterwards.")
    }

    package func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void) {
        if let restoreRefusal { return completion(.failure(restoreRefusal)) }
        guard let partition = left.first else { return completion(.success(nil)) }
        if offset == 0 { transfer = random.next() }
        let query = JobQuery.filePart(transfer: transfer, offset: offset)
        parts.forwarder.begin(.query(query), in: partition, time: Self.pieceTime) { [self] reply in
            guard case .answer(.filePart(let part)) = reply else { return tryAgain(after: reply, completion) }
            var piece = BackupBlock.JobPiece()
            piece.partition = partition.rawValue
            piece.offset = offset
            piece.size = part.size
            piece.queues = part.queues
            piece.bytes = part.bytes
            for (state, count) in zip(JobState.allCases, part.counts) { piece.jobs[state.word] = count }

            offset += UInt64(part.bytes.count)
            if offset >= part.size {
                left = left.dropFirst()
                offset = 0
                troubleSince = nil
                busySince = nil
            }
            deliver(.jobs(piece), completion)
        }
    }

    private func deliver(_ block: BackupBlock, _ completion: (Result<BackupBlock?, Problem>) -> Void) {
        deliveredAt = parts.partitions.loop.monotonicNow
        completion(.success(block))
    }

    /// Nil while it is worth trying again.
    private func problem(with reply: JobReply, at now: MonotonicTime) -> Problem? {
        switch reply {
        case .answer(.refused(.busy)):
            let since = busySince ?? now
            busySince = since
            troubleSince = nil
            return now < since + Self.busyPatience
                ? nil : Problem(.deadline, "A job partition has been copied to a node, or read by backups, for hours.")
        case .answer(.refused(.notFound)), .late, .full:
            let since = troubleSince ?? now
            troubleSince = since
            return now < since + Self.patience ? nil : Problem(.deadline, "A job partition keeps changing its leader.")
        case .answer(.refused(.storageFull)):
            return Problem(
                .storageFull, "A node's disk is full, and a backup needs a little room there: free some first.")
        default: return Problem(reply) ?? Problem(.internalError, "A node gave an unexpected response.")
        }
    }

    private func tryAgain(after reply: JobReply, _ completion: @escaping (Result<BackupBlock?, Problem>) -> Void) {
        let loop = parts.partitions.loop
        if let problem = problem(with: reply, at: loop.monotonicNow) { return completion(.failure(problem)) }

        if case .answer = reply { offset = 0 }
        // Every release reads an empty block as nothing.
        guard loop.monotonicNow < deliveredAt + Self.silenceMax else { return deliver(.cache([]), completion) }
        var timer: LoopTimer?
        timer = LoopTimer(loop: loop) { [self] in
            timer.take()?.close()
            next(completion: completion)
        }
        timer?.start(after: Self.pause)
    }
}

extension JobService {
    /// Must be called on the first loop, where backups and restores run.
    nonisolated func partsForBackup() throws(Problem) -> Parts {
        let result = assumeIsolated { jobs in
            Result { () throws(Problem) in LoopBound(try jobs.checkedParts(), on: loop) }
        }
        return try result.get().value
    }

    private func checkedParts() throws(Problem) -> Parts {
        guard let parts, !isDraining else { throw Problem(.draining, "The node is stopping.") }
        guard begin.dataDirectory != nil else {
            throw Problem(.conflict, "This node keeps everything in memory. Backups are for nodes of `tribe start`.")
        }
        return parts
    }
}
