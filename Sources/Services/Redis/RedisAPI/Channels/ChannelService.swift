import CacheEngine
import Cluster
package import Host
import Logging
package import Reactor
package import Settings
import Synchronization
package import Web

/// Live events for browsers (docs/channels.md). From a node's first listener on, this actor reads the log of all
/// channels, one page at a time, and shares it with every loop's `LoopChannels`.
package actor ChannelService: NodeService {
    /// The settings and secrets in force.
    struct Policy: Sendable {
        var historyBytes = 0
        var listenersMax = 0
        fileprivate var shared: [[UInt8]] = []
        fileprivate var own: [[UInt8]] = []
        fileprivate var isAlone = false

        /// The first signs grants, and all verify them. Empty if there are other nodes, and no secret that they share.
        var secrets: [[UInt8]] { shared.isEmpty && isAlone ? own : shared }
    }

    /// Present from the first listener on. Stopping would make the next page wait for the whole history.
    private struct Following {
        var follower = ChannelFollower()
        let timer: LoopTimer
        let waker: Waker
        var oldest = ""
        var isFailing = false
    }

    /// Triggers an early read when an append is announced. Polling is still needed, since announcements can get lost.
    private final class Waker: Subscriber {
        let subscriberID: SubscriberID
        private let wake: () -> Void

        init(id: SubscriberID, wake: @escaping () -> Void) {
            subscriberID = id
            self.wake = wake
        }

        func deliver(_ message: PublishedMessage, pattern: [UInt8]?) { wake() }
    }

    package nonisolated let loop: EventLoop
    /// The number of listeners on all loops, including waiting ones.
    nonisolated let listeners = SharedCount()
    private nonisolated let sharedPolicy = Locked(Policy())
    private let readsBegun = Atomic<UInt64>(0)
    private let logger: Logger
    private var following: Following?
    private var isReading = false
    private var isReadDue = false
    private var isStopped = false
    /// When a listener was last turned away.
    private var fullAt: MonotonicTime?

    /// The poll interval, the delay after a failed read, and how long the warning about `full` lasts.
    private static let pollTime = Interval.seconds(1)
    private static let retryTime = Interval.milliseconds(100)
    private static let fullWarningTime = Interval.hours(1)

    package static let routes = ChannelHandlers.routes
    package static let settings = [
        Setting(
            "channels.history", \.channelHistory, .size(1 << 20...256 << 20), .live,
            "Live events that are kept for listeners who reconnect. At most an eighth of `cache.memory` is used.")
    ]

    package init(_ start: ServiceStart) {
        loop = start.loopSet.loops[0]
        logger = start.logger
        let hasUse = start.settings.secretFile == nil && start.settings.roster.count <= 1
        let own = (hasUse ? start.dataDirectory?.ownSecret() : nil) ?? .random()
        sharedPolicy.withLock { $0.own = own.secrets }
    }

    private var node: NodeContext { LoopParts.of(loop).node }
    nonisolated var policy: Policy { sharedPolicy.withLock { $0 } }
    /// Reads are numbered from 1 as they begin.
    nonisolated var readCount: UInt64 { readsBegun.load(ordering: .sequentiallyConsistent) }

    package nonisolated func attach(to parts: LoopParts) -> (any LoopPart)? { LoopChannels(self, parts) }

    package func start(_ node: NodeContext, _ cluster: NodeCluster) {
        adopt(node.settings)
        clusterChanged(node.clusterAtStart)
    }

    package func clusterChanged(_ view: ClusterView) {
        sharedPolicy.withLock { $0.isAlone = view.snapshot.roster.nodes.count <= 1 }
    }

    package func adopt(_ settings: NodeSettings) {
        let connections = min(settings.limits.connections, node.descriptors.connections)
        sharedPolicy.withLock {
            $0.historyBytes = min(settings.channelHistory, settings.memory / 8)
            $0.listenersMax = connections * 3 / 4
        }
    }

    package nonisolated func adopt(secrets: PeerSecrets?) {
        sharedPolicy.withLock { $0.shared = secrets?.secrets ?? [] }
    }

    package func drain() {
        isStopped = true
        stopFollowing()
    }
}

// MARK: - Following

extension ChannelService {
    /// Requests a new read for a waiting listener, and starts following the log if necessary.
    func follow() {
        guard !isStopped else { return }
        if following == nil {
            let waker = Waker(id: SubscriberID(rawValue: node.redis.makeClientID())) { [unowned self] in readNextPage()
            }
            let timer = LoopTimer(loop: loop) { [unowned self] in readNextPage() }
            following = Following(timer: timer, waker: waker)
        }
        readNextPage()
    }

    private func readNextPage() {
        isReadDue = isReading
        guard !isReading, let position = following?.follower.position else { return }
        isReading = true
        let number = readsBegun.add(1, ordering: .sequentiallyConsistent).newValue
        loop.run { [store = ChannelStore(on: loop)] in
            do throws(Problem) {
                await self.handlePage(try await store.page(after: position), read: number)
            } catch {
                await self.noteFailure(error, read: number)
            }
        }
    }

    private func noteFailure(_ problem: Problem, read number: UInt64) {
        if following?.isFailing == false {
            logger.warning("events for listeners cannot be read", metadata: ["reason": "\(problem.detail)"])
        }
        handlePage(nil, read: number)
    }

    private func handlePage(_ page: ChannelPage?, read number: UInt64) {
        isReading = false
        following?.isFailing = page == nil
        guard let now = following else { return }
        guard let page, let change = following?.follower.applyPage(page) else {
            return now.timer.start(after: listeners.value > 0 ? Self.retryTime : Self.pollTime)
        }

        following?.oldest = page.oldest
        sendToLoops(change, read: number)
        if subscribe(now.waker) || isReadDue || !change.reachesEnd { return readNextPage() }
        now.timer.start(after: Self.pollTime)
    }

    /// Returns whether the subscription is new. A node without memory for it tries again after the next read.
    private func subscribe(_ waker: Waker) -> Bool {
        let hub = PubSubHub.of(loop)
        guard hub.count(of: waker.subscriberID) == 0 else { return false }
        return (try? hub.subscribe(waker, to: Array(ChannelStore.wakeChannel.utf8), as: .channel)) != nil
    }

    private func sendToLoops(_ change: ChannelLog.Change, read: UInt64) {
        for loop in node.loopSet.loops {
            loop.executeHereOrThere { LoopChannels.of(loop).applyChange(change, read: read) }
        }
    }

    private func stopFollowing() {
        guard let following = following.take() else { return }
        following.timer.close()
        PubSubHub.of(loop).leave(following.waker.subscriberID)
    }
}

// MARK: - Status and metrics

extension ChannelService {
    func noteFull() { fullAt = loop.monotonicNow }

    package var diagnostics: [Diagnostic] {
        guard let fullAt, loop.monotonicNow < fullAt + Self.fullWarningTime else { return [] }
        return [Diagnostic(.listenersFull, "\(policy.listenersMax)")]
    }

    package func gatherMetrics() async -> [MetricFamily] {
        let isUsed = readCount > 0 || fullAt != nil
        let loops = isUsed ? await node.loopSet.gather { LoopChannels.of($0).statistics } : []
        var ends = MetricFamily("tribe_channel_ends_total", .counter, "Streams of events that a node ended, by reason.")
        for reason in ChannelListener.End.allCases {
            ends.add(loops.reduce(0) { $0 + $1.ends[reason, default: 0] }, ("reason", reason.rawValue))
        }
        let oldestAt =
            following.flatMap { UInt64($0.oldest.prefix { $0 != "-" }).map(WallTime.init(milliseconds:)) } ?? loop.now
        return [
            MetricFamily("tribe_channel_listeners", .gauge, "Clients that listen to channels.", listeners.value),
            MetricFamily(
                "tribe_channel_events_total", .counter, "Events that were sent to listeners.",
                loops.reduce(0) { $0 + $1.events }),
            MetricFamily(
                "tribe_channel_gaps_total", .counter, "Listeners that could not resume, and were told of a gap.",
                loops.reduce(0) { $0 + $1.gaps }),
            ends,
            MetricFamily(
                "tribe_channel_history_seconds", .gauge, "The age of the oldest kept event; 0 before any listener.",
                Double(loop.now.since(oldestAt).milliseconds) / 1e3, merging: .highest),
        ]
    }
}
