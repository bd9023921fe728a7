package import Cluster
import DequeModule
package import Reactor
package import Replication

/// Writes one snapshot of all shards of a node.
///
/// Each loop walks its shard in small steps and hands over a piece of a quarter MiB, or one larger value. The loop
/// continues once a thread of libuv's pool has written that piece; pieces are written one at a time. So a slow disk
/// delays the snapshot, but neither delays requests nor piles up memory.
package final class SnapshotRun: @unchecked Sendable {
    // Used only on `loop`. The shards' loops and the pool's thread hold a reference, but only to pass work back there.

    package enum Outcome: Sendable {
        case written(bytes: Int)
        /// Writing failed. The previous snapshot is still on disk.
        case failed(reason: String)
    }

    /// Returns the state to save with a partition, if any. Called on the partition's loop.
    package typealias SavedStateLookup = @Sendable (PartitionID) -> SavedReplicaState?

    private struct Piece {
        let part: SnapshotPart
        let blocks: [SnapshotBlock]
        let isLast: Bool
    }

    private let loop: EventLoop
    private let completion: (Outcome) -> Void
    private var file: SnapshotFile?
    private var waiting: Deque<Piece> = []
    /// The number of loops that have not finished.
    private var open = 0
    /// Whether a file operation is running on the pool.
    private var isBusy = true
    private var hasEnded = false

    /// Starts writing the snapshot. Call on `loop`, where `completion` is later called once.
    package init(
        _ path: String, _ header: SnapshotHeader, of cache: CacheDirectory, on loop: EventLoop,
        savedState: @escaping SavedStateLookup, completion: @escaping (Outcome) -> Void
    ) {
        self.loop = loop
        self.completion = completion
        work { () throws(HostFile.Failure) in
            try SnapshotFile(path, header)
        } then: { [self] file in
            self.file = file
            open = cache.shards.count
            for shard in cache.shards { SnapshotPart(shard, savedState, self, isHurried: header.isLast).resumeWalk() }
        }
    }

    /// Queues a piece from one of the loops.
    fileprivate func queueBlocks(_ blocks: [SnapshotBlock], from part: SnapshotPart, isLast: Bool) {
        loop.execute { [self] in
            guard !hasEnded else { return }
            waiting.append(Piece(part: part, blocks: blocks, isLast: isLast))
            writeNextPiece()
        }
    }

    private func writeNextPiece() {
        guard !isBusy, !hasEnded else { return }
        guard let file else { return }
        if let piece = waiting.popFirst() {
            work { () throws(HostFile.Failure) in
                try file.append(piece.blocks)
            } then: { [self] in
                if piece.isLast { open -= 1 } else { piece.part.resumeWalk() }
            }
        } else if open == 0 {
            work { () throws(HostFile.Failure) in
                try file.commit()
            } then: { [self] in
                finish(.written(bytes: $0))
            }
        }
    }

    /// Runs `body` on libuv's thread pool, then passes its result to `next` on the loop. An error ends the run.
    private func work<Value: Sendable>(
        _ body: @escaping @Sendable () throws(HostFile.Failure) -> Value, then next: @escaping (Value) -> Void
    ) {
        isBusy = true
        loop.offload {
            do throws(HostFile.Failure) {
                return Result<Value, HostFile.Failure>.success(try body())
            } catch {
                return .failure(error)
            }
        } completion: { [self] result in
            isBusy = false
            switch result {
            case .success(let value):
                next(value)
                writeNextPiece()
            case .failure(let failure): end(.failed(reason: "\(failure)"))
            }
        }
    }

    private func end(_ outcome: Outcome) {
        hasEnded = true
        loop.offload { [file] in
            file?.discard()
        } completion: { [self] in
            finish(outcome)
        }
    }

    private func finish(_ outcome: Outcome) {
        hasEnded = true
        waiting = []
        completion(outcome)
    }
}

/// Walks one loop's shard for a `SnapshotRun`.
private final class SnapshotPart: @unchecked Sendable {
    // Used on the shard's loop only, except for `resumeWalk`.

    private let shard: CacheShard
    private let savedState: SnapshotRun.SavedStateLookup
    private let run: SnapshotRun
    private var walk: SnapshotWalk
    /// Whether to skip the pauses between steps. Set for the final snapshot, when the loop has no other work.
    private let isHurried: Bool
    private var pause: LoopTimer?

    /// The time between steps. A step takes a fraction of a millisecond.
    private static let pauseTime = Interval.milliseconds(1)

    init(_ shard: CacheShard, _ savedState: @escaping SnapshotRun.SavedStateLookup, _ run: SnapshotRun, isHurried: Bool)
    {
        self.shard = shard
        self.savedState = savedState
        self.run = run
        self.isHurried = isHurried
        walk = SnapshotWalk(hasTags: shard.loop.index == 0)
    }

    /// Continues the walk until it has blocks to write.
    func resumeWalk() {
        shard.loop.execute { [self] in step() }
    }

    private func step() {
        shard.lendKeyspace().advance(&walk, savedState: savedState)
        if walk.isReady {
            run.queueBlocks(walk.takeBlocks(), from: self, isLast: walk.isDone)
        } else if isHurried {
            resumeWalk()
        } else {
            rest()
        }
    }

    private func rest() {
        let timer = LoopTimer(loop: shard.loop) { [self] in
            pause?.close()
            pause = nil
            step()
        }
        timer.start(after: Self.pauseTime)
        pause = timer
    }
}
