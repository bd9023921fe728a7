import CacheEngine
import Cluster
import Host
import Logging
import Reactor
import Replication
import Settings

/// Keeps the cache on disk. It loads the snapshot before the node serves, and writes one at shutdown
/// (cache rule: snapshots).
final class SnapshotKeeper: @unchecked Sendable {
    // Used on the first loop only. Other threads hold a reference only to schedule calls on that loop.

    private let node: NodeContext
    private let path: String
    private let logger: Logger
    private let isDamaged: Bool
    /// Whether the file has old data, and keys that have to move did not fit into memory.
    let lacksOldKeys: Bool
    /// Whether the node has started with the cache that it had when it stopped.
    let isOfCleanStop: Bool
    private var run: SnapshotRun?

    private var loop: EventLoop { node.loopSet.loops[0] }

    init(_ node: NodeContext, _ dataDirectory: DataDirectory, _ loaded: Loaded, logger: Logger) {
        self.node = node
        self.logger = logger
        path = dataDirectory.snapshotFile
        isDamaged = loaded.isDamaged
        lacksOldKeys = loaded.lacksOldKeys
        isOfCleanStop = loaded.isOfCleanStop
    }

    /// Writes the snapshot, and calls `completion`. The cache must no longer change.
    func finish(completion: @escaping () -> Void) {
        loop.assertInLoop()
        // No client has changed old data, and its file may have more than the memory.
        guard !node.live.hasOldData else { return completion() }

        let began = EventLoop.nanoseconds
        let header = SnapshotHeader(
            seed: node.settings.placementSeed, boot: node.identity.boot, time: loop.now.milliseconds, isLast: true)
        let loopSet = node.loopSet
        run = SnapshotRun(path, header, of: node.cache, on: loop) { partition in
            LoopCache.of(loopSet.loops[Int(partition.rawValue) % loopSet.loops.count]).replicas.savedState(
                of: partition)
        } completion: { [self] outcome in
            run = nil
            log(outcome, nanoseconds: EventLoop.nanoseconds - began)
            completion()
        }
    }

    /// Removes the file of old data, once that has been migrated.
    func discard() async {
        await awaitCallback { done in
            loop.offload { [path, isDamaged, logger] in
                if isDamaged { Self.setAside(path, "damaged", logger) } else { HostFile.remove(path) }
            } completion: {
                done(())
            }
        }
    }

    private func log(_ outcome: SnapshotRun.Outcome, nanoseconds: UInt64) {
        switch outcome {
        case .written(let bytes):
            logger.info("cache written to disk", metadata: ["bytes": "\(bytes)", "ms": "\(nanoseconds / 1_000_000)"])
        case .failed(let reason): logger.warning("the cache could not be saved", metadata: ["reason": "\(reason)"])
        }
    }
}

// MARK: - Loading at startup

extension SnapshotKeeper {
    /// The state restored at startup.
    struct Loaded {
        var savedStates: [PartitionID: SavedReplicaState] = [:]
        var isDamaged = false
        var lacksOldKeys = false
        var isOfCleanStop = false
        /// The warning to show if some or all of the snapshot could not be loaded.
        var loss: Diagnostic?
    }

    /// Loads the last snapshot into a cache that has not served yet. A bad snapshot never keeps the node from starting.
    /// This call blocks, so never make it on a loop.
    static func load(
        _ dataDirectory: DataDirectory?, stage: MoveStage, into cache: CacheDirectory, _ logger: Logger
    ) -> Loaded {
        guard let dataDirectory else { return Loaded() }
        let path = dataDirectory.snapshotFile
        AtomicFile.removeLeftover(of: path)
        guard HostFile.status(of: path) != nil else { return Loaded() }
        do {
            let began = EventLoop.nanoseconds
            let loading = try SnapshotLoading(
                SnapshotScanner(of: path), into: cache, formerBoot: dataDirectory.formerBoot,
                isAllOrNothing: !stage.hasOldKeys)
            log(loading, milliseconds: (EventLoop.nanoseconds - began) / 1_000_000, logger)
            return Loaded(
                savedStates: loading.savedStates, isDamaged: !loading.isWhole,
                lacksOldKeys: stage.hasOldKeys && loading.tally.durableUnfitting > 0,
                isOfCleanStop: loading.isOfCleanStop,
                loss: loss(in: loading))
        } catch SnapshotLoading.Failure.ofAnotherCluster {
            setAside(path, "foreign", logger)
            // Don't report a loss: this is normal when a newly installed node is given its cluster's name.
            return Loaded()
        } catch SnapshotLoading.Failure.outdated {
            logger.info("the cache starts empty, because the node did not stop cleanly")
            // A node whose stage is unreadable may have old data in that file.
            if stage == .moved { HostFile.remove(path) } else { setAside(path, "unused", logger) }
            return Loaded()
        } catch SnapshotLoading.Failure.ahead {
            logger.warning("the clock was set back: the snapshot has entries from the future, and was not loaded")
            HostFile.remove(path)
        } catch SnapshotLoading.Failure.ofLaterVersion {
            setAside(path, "later", logger)
        } catch {
            logger.warning("the snapshot of the cache cannot be read", metadata: ["reason": "\(error)"])
            setAside(path, "damaged", logger)
        }
        return Loaded(loss: Diagnostic(.snapshotUnusable))
    }

    private static func loss(in loading: SnapshotLoading) -> Diagnostic? {
        guard loading.isWhole else { return Diagnostic(.snapshotDamaged) }
        let count = loading.tally.neverEvictedUnfitting
        return count > 0 ? Diagnostic(.snapshotTooLarge, "\(count)") : nil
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
