import CacheEngine
import Cluster
import Host
import Logging
import Reactor
import Replication
import Settings

/// Keeps the cache on disk. It loads the snapshot before the node serves, and writes one at shutdown (Cache rule 35).
/// Until database 0 has moved, it does so only with `cache.snapshot.every`, and then also writes one when the node has
/// received its partitions, and at each interval.
final class SnapshotKeeper: @unchecked Sendable {
    // Used on the first loop only. Other threads hold a reference only to schedule calls on that loop.

    private let node: NodeContext
    private let path: String
    private let logger: Logger
    private var interval: Interval?
    private var timer: LoopTimer?
    private var run: SnapshotRun?
    /// Called when the snapshot in progress has ended.
    private var afterRun: (() -> Void)?
    private var isFilled = false
    private var isFinished = false
    /// The number of snapshots begun, and the number of the last one that was written.
    private var counts = (begun: 0, written: 0)
    /// Whether a snapshot is needed although the settings ask for none, because database 0 is moving to its log.
    var isForced = false
    /// Database 0 has left the cache, so only the snapshot of a clean stop is of any use.
    var hasMoved = false { didSet { if hasMoved != oldValue, !isFinished { startTimer(isDue: false) } } }
    private(set) var statistics = SnapshotStatistics()

    private static let pollInterval = Interval.milliseconds(20)

    private var loop: EventLoop { node.loopSet.loops[0] }

    /// Call on the first loop. With `isDue`, the first snapshot is written at once.
    init(_ node: NodeContext, _ dataDirectory: DataDirectory, isDue: Bool, logger: Logger) {
        self.node = node
        self.logger = logger
        path = dataDirectory.snapshotFile
        interval = node.settings.snapshotInterval
        startTimer(isDue: isDue)
    }

    /// Applies a new interval. Turning snapshots off sets the file aside, so that a later start cannot load old data.
    func adopt(_ interval: Interval?) {
        loop.assertInLoop()
        guard interval != self.interval else { return }
        let isNew = self.interval == nil
        self.interval = interval
        startTimer(isDue: isNew)
        guard interval == nil, !isForced, !hasMoved else { return }
        statistics.isFailing = false
        whenIdle { [self] in
            let path = path
            let logger = logger
            loop.offload {
                Self.setAside(path, "unused", logger)
            } completion: {
            }
        }
    }

    /// Call when the node has received its partitions. The file may be empty or old, so a snapshot is due.
    /// A snapshot already in progress may have missed some partitions, so it starts over.
    func noteFilled() {
        loop.assertInLoop()
        guard !isFilled else { return }
        isFilled = true
        // There is no timer while snapshots are off, or once the final snapshot at shutdown has begun.
        guard timer != nil else { return }
        whenIdle { [self] in write(isLast: false) {} }
    }

    /// Writes the final snapshot, if snapshots are on, and calls `completion`. The cache must no longer change.
    func finish(completion: @escaping () -> Void) {
        loop.assertInLoop()
        timer?.close()
        timer = nil
        isFinished = true
        guard interval != nil || isForced || hasMoved else { return completion() }
        whenIdle { [self] in write(isLast: true, completion: completion) }
    }

    /// Makes the disk show the cache as it is now: writes a snapshot, or removes the file if none is wanted. Returns
    /// whether that worked.
    func bringUpToDate() async -> Bool {
        let needed = counts.begun + 1
        while run != nil { await loop.sleep(for: Self.pollInterval) }
        guard !isFinished else { return false }
        guard (interval != nil && !hasMoved) || isForced else {
            statistics.isFailing = false
            await awaitCallback { done in
                loop.offload { [path] in
                    HostFile.remove(path)
                } completion: {
                    done(())
                }
            }
            return true
        }
        if counts.written < needed { write(isLast: false) {} }
        // A snapshot that replaces this one counts too.
        while run != nil { await loop.sleep(for: Self.pollInterval) }
        return counts.written >= needed
    }

    private func startTimer(isDue: Bool) {
        timer?.close()
        timer = nil
        guard let interval, !hasMoved else { return }
        let timer = LoopTimer(loop: loop) { [unowned self] in
            if run == nil { write(isLast: false) {} }
        }
        timer.start(after: isDue ? .zero : interval, every: interval)
        self.timer = timer
    }

    /// Cancels any snapshot in progress, then calls `next`.
    private func whenIdle(_ next: @escaping () -> Void) {
        guard let run else { return next() }
        afterRun = next
        run.cancel()
    }

    private func write(isLast: Bool, completion: @escaping () -> Void) {
        loop.assertInLoop()
        let began = EventLoop.nanoseconds
        let header = SnapshotHeader(
            seed: node.settings.placementSeed, boot: node.identity.boot, time: loop.now.milliseconds, isLast: isLast)
        statistics.runningSince = header.time
        counts.begun += 1
        let loopSet = node.loopSet
        run = SnapshotRun(path, header, of: node.cache, on: loop) { partition in
            LoopCache.of(loopSet.loops[Int(partition.rawValue) % loopSet.loops.count]).replicas.savedState(
                of: partition)
        } completion: { [self] outcome in
            run = nil
            statistics.runningSince = nil
            note(outcome, header, nanoseconds: EventLoop.nanoseconds - began)
            let next = afterRun
            afterRun = nil
            next?()
            completion()
        }
    }

    private func note(_ outcome: SnapshotRun.Outcome, _ header: SnapshotHeader, nanoseconds: UInt64) {
        loop.assertInLoop()
        switch outcome {
        case .written(let bytes):
            counts.written = counts.begun
            statistics.time = header.time
            statistics.nanoseconds = nanoseconds
            statistics.bytes = bytes
            statistics.isFailing = false
            logger.info(
                "cache written to disk",
                metadata: ["bytes": "\(bytes)", "ms": "\(nanoseconds / 1_000_000)", "last": "\(header.isLast)"])
        case .failed(let reason):
            statistics.failures += 1
            statistics.isFailing = true
            logger.warning("the cache could not be saved: the last snapshot is kept", metadata: ["reason": "\(reason)"])
        case .cancelled: break
        }
    }
}

/// Statistics on the snapshots that this process has written.
package struct SnapshotStatistics: Sendable {
    /// When the last successful snapshot began, in milliseconds since 1970, or 0 if there was none.
    package var time: UInt64 = 0
    package var nanoseconds: UInt64 = 0
    var bytes = 0
    var failures = 0
    /// Whether the latest attempt failed.
    package var isFailing = false
    /// When the snapshot in progress began, or nil if none is running.
    package var runningSince: UInt64?
}

// MARK: - Loading at startup

extension SnapshotKeeper {
    /// The state restored at startup.
    struct Loaded {
        var savedStates: [PartitionID: SavedReplicaState] = [:]
        var isDamaged = false
        var isOfCleanStop = false
        /// The warning to show if some or all of the snapshot could not be loaded.
        var loss: Finding?
    }

    /// Loads the last snapshot into a cache that has not served yet. A bad snapshot never keeps the node from starting.
    /// This call blocks, so never make it on a loop.
    static func load(
        _ settings: NodeSettings, _ dataDirectory: DataDirectory?, stage: DatabaseZeroStage, into cache: CacheDirectory,
        _ logger: Logger
    ) -> Loaded {
        guard let dataDirectory else {
            if settings.snapshotInterval != nil {
                logger.warning("cache.snapshot.every is set, but without a dataDir nothing is saved")
            }
            return Loaded()
        }
        let path = dataDirectory.snapshotFile
        DraftFile.removeLeftover(of: path)
        guard HostFile.status(of: path) != nil else { return Loaded() }
        guard settings.snapshotInterval != nil || stage == .closed || stage == .moved else {
            setAside(path, "unused", logger)
            return Loaded()
        }
        do {
            let began = EventLoop.nanoseconds
            let loading = try SnapshotLoading(
                SnapshotScanner(of: path), into: cache, formerBoot: dataDirectory.formerBoot,
                isAllOrNothing: stage == .moved)
            log(loading, milliseconds: (EventLoop.nanoseconds - began) / 1_000_000, logger)
            if !loading.isWhole { setAside(path, "damaged", logger) }
            return Loaded(
                savedStates: loading.savedStates, isDamaged: !loading.isWhole, isOfCleanStop: loading.isOfCleanStop,
                loss: loss(in: loading))
        } catch SnapshotLoading.Fault.ofAnotherCluster {
            setAside(path, "foreign", logger)
            // Don't report a loss: this is normal when a newly installed node is given its cluster's name.
            return Loaded()
        } catch SnapshotLoading.Fault.outdated {
            logger.info("the cache starts empty, because the node did not stop cleanly")
            HostFile.remove(path)
            return Loaded()
        } catch SnapshotLoading.Fault.ahead {
            logger.warning("the clock was set back: the snapshot has entries from the future, and was not loaded")
            HostFile.remove(path)
        } catch SnapshotLoading.Fault.ofLaterVersion {
            setAside(path, "later", logger)
        } catch {
            logger.warning("the snapshot of the cache cannot be read", metadata: ["reason": "\(error)"])
            setAside(path, "damaged", logger)
        }
        return Loaded(loss: Finding(.snapshotUnusable))
    }

    private static func loss(in loading: SnapshotLoading) -> Finding? {
        guard loading.isWhole else { return Finding(.snapshotDamaged) }
        let count = loading.tally.keptUnfitting
        return count > 0 ? Finding(.snapshotTooLarge, "\(count)") : nil
    }

    private static func log(_ loading: SnapshotLoading, milliseconds: UInt64, _ logger: Logger) {
        var metadata: Logger.Metadata = ["entries": "\(loading.tally.entries)", "ms": "\(milliseconds)"]
        if let header = loading.header {
            let time = min(Int64(clamping: header.time), Timestamp.range.upperBound)
            metadata["from"] = "\(Timestamp(milliseconds: time).rfc3339.text)"
        }
        let left = [
            ("expired", loading.tally.expired), ("unfitting", loading.tally.unfitting),
            ("ahead", loading.tally.ahead),
        ]
        for (name, count) in left where count > 0 { metadata[name] = "\(count)" }
        logger.info("cache read from disk", metadata: metadata)
        if loading.tally.ahead > 0 {
            logger.warning("the clock was set back: entries from the future were skipped")
        }
        guard !loading.isWhole else { return }
        logger.warning(
            "the snapshot of the cache is damaged: the readable entries were loaded",
            metadata: ["damagedBytes": "\(loading.damagedBytes)"])
    }

    /// Renames a snapshot so that it is not loaded again. The file is never deleted.
    private static func setAside(_ path: String, _ reason: String, _ logger: Logger) {
        guard HostFile.status(of: path) != nil else { return }
        let other = "\(path).\(reason)-\(HostProcess.wallMilliseconds / 1_000)"
        HostFile.rename(path, to: other)
        logger.warning("a snapshot of the cache was renamed and not used", metadata: ["file": "\(other)"])
    }
}
