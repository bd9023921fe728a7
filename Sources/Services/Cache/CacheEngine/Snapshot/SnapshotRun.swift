package import Cluster
import DequeModule
package import Reactor
package import Replication

/// Writes one snapshot of all shards of a node.
///
/// Each loop goes through its part in small steps and hands over what has come together, a quarter of a MiB or one
/// larger value. It goes on when that is written, by a thread of libuv's pool, one piece at a time: so a slow disk
/// holds up the snapshot, and neither requests nor memory.
package final class SnapshotRun: @unchecked Sendable {
    // Used on its loop only; the loops of the parts and the pool's thread carry the reference back to it.

    package enum Outcome: Sendable {
        case written(bytes: Int)
        /// The last snapshot is still there.
        case failed(reason: String)
        case cancelled
    }

    /// On the loop of the partition: what else is kept of it; nil: nothing.
    package typealias Standing = @Sendable (PartitionID) -> ReplicaStanding?

    private struct Piece {
        let part: SnapshotPart
        let blocks: [SnapshotBlock]
        let isLast: Bool
    }

    private let loop: EventLoop
    private let completion: (Outcome) -> Void
    private var file: SnapshotFile?
    private var waiting: Deque<Piece> = []
    /// Loops that have more to give.
    private var open = 0
    /// The pool has something to do for it.
    private var isBusy = true
    private var isCancelled = false
    private var hasEnded = false

    /// On `loop`, where `completion` is called, once.
    package init(
        _ path: String, _ header: SnapshotHeader, of cache: CacheDirectory, on loop: EventLoop,
        standing: @escaping Standing, completion: @escaping (Outcome) -> Void
    ) {
        self.loop = loop
        self.completion = completion
        work { () throws(HostFile.Fault) in
            try SnapshotFile(path, header)
        } then: { [self] file in
            self.file = file
            open = cache.shards.count
            for shard in cache.shards { SnapshotPart(shard, standing, self, isHurried: header.isLast).goOn() }
        }
    }

    /// What was written so far goes; then `completion` is called.
    package func cancel() {
        loop.assertInLoop()
        isCancelled = true
        goOn()
    }

    /// A part of the work has come from one of the loops.
    fileprivate func received(_ blocks: [SnapshotBlock], from part: SnapshotPart, isLast: Bool) {
        loop.execute { [self] in
            guard !hasEnded else { return }
            waiting.append(Piece(part: part, blocks: blocks, isLast: isLast))
            goOn()
        }
    }

    private func goOn() {
        guard !isBusy, !hasEnded else { return }
        guard !isCancelled else { return end(.cancelled) }
        guard let file else { return }
        if let piece = waiting.popFirst() {
            work { () throws(HostFile.Fault) in
                try file.append(piece.blocks)
            } then: { [self] in
                if piece.isLast { open -= 1 } else { piece.part.goOn() }
            }
        } else if open == 0 {
            work { () throws(HostFile.Fault) in
                try file.commit()
            } then: { [self] in
                finish(.written(bytes: $0))
            }
        }
    }

    /// Has the pool do something, then goes on; what it throws is the end.
    private func work<Value: Sendable>(
        _ body: @escaping @Sendable () throws(HostFile.Fault) -> Value, then next: @escaping (Value) -> Void
    ) {
        isBusy = true
        loop.offload {
            do throws(HostFile.Fault) {
                return Result<Value, HostFile.Fault>.success(try body())
            } catch {
                return .failure(error)
            }
        } completion: { [self] result in
            isBusy = false
            switch result {
            case .success(let value):
                next(value)
                goOn()
            case .failure(let fault): end(.failed(reason: "\(fault)"))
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

/// A loop's part of a run.
private final class SnapshotPart: @unchecked Sendable {
    // Used on the shard's loop only, but for `goOn`.

    private let shard: CacheShard
    private let standing: SnapshotRun.Standing
    private let run: SnapshotRun
    private var walk: SnapshotWalk
    /// Nobody else wants the loop.
    private let isHurried: Bool
    private var pause: LoopTimer?

    /// Milliseconds between two steps, each of which takes a fraction of one.
    private static let pauseTime: UInt64 = 1

    init(_ shard: CacheShard, _ standing: @escaping SnapshotRun.Standing, _ run: SnapshotRun, isHurried: Bool) {
        self.shard = shard
        self.standing = standing
        self.run = run
        self.isHurried = isHurried
        walk = SnapshotWalk(hasTags: shard.loop.index == 0)
    }

    /// Goes on until there is something to be written.
    func goOn() {
        shard.loop.execute { [self] in step() }
    }

    private func step() {
        shard.lendKeyspace().advance(&walk, standing: standing)
        if walk.isReady {
            run.received(walk.takeBlocks(), from: self, isLast: walk.isDone)
        } else if isHurried {
            goOn()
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
