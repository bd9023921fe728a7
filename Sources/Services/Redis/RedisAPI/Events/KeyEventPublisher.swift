import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands

/// Publishes the keyspace events of one loop, at most once each. Used on its loop.
///
/// Events wait until the end of the turn, because the script or transaction that caused them may still be undone.
/// Then they wait for the copies, so that a subscriber who reads the key at any node finds the change.
final class KeyEventPublisher {
    private let hub: PubSubHub
    private let keyspace: ShardKeyspace
    private var types: KeyEventTypes = []
    private var pending: [KeyEvent] = []
    private var pendingBytes = 0
    /// Collects expired and evicted keys while no command does.
    private var timer: LoopTimer?

    /// Further events of the same turn are lost.
    private static let pendingBytesMax = 16 << 20
    /// Bytes of bookkeeping for one event.
    private static let overhead = 64
    private static let collectingInterval = Interval.milliseconds(10)

    init(hub: PubSubHub, keyspace: ShardKeyspace) {
        self.hub = hub
        self.keyspace = keyspace
    }

    /// The current loop's publisher, or nil while its events are off.
    static var current: KeyEventPublisher? {
        guard KeyEventSwitch.isOnAnywhere, let loop = EventLoop.current else { return nil }
        let publisher = LoopRedis.of(loop).events
        return publisher.types.isOn ? publisher : nil
    }

    func adopt(_ types: KeyEventTypes) {
        self.types = types.isOn ? types : []
        post([])
        timer?.close()
        timer = nil
        guard watchesDepartures else { return }
        timer = LoopTimer(loop: hub.loop) { [unowned self] in post([]) }
        timer?.start(after: Self.collectingInterval, every: Self.collectingInterval)
    }

    private var watchesDepartures: Bool { !types.isDisjoint(with: [.expired, .evicted]) }

    /// Queues a command's events, after those of the keys that expired or were evicted before or during it.
    func post(_ events: [KeyEvent]) {
        for (key, isEvicted) in keyspace.takeDepartures(goesOn: watchesDepartures).keys {
            append(isEvicted ? KeyEvent(.evicted, "evicted", key) : KeyEvent(.expired, "expired", key))
        }
        for event in events { append(event) }
    }

    fileprivate var mark: Int { pending.count }

    /// Discards the events since `mark`, except for expiries and evictions: those keys are still gone.
    fileprivate func discardEvents(since mark: Int) {
        let departures = pending[mark...].filter { $0.type == .expired || $0.type == .evicted }
        pending.replaceSubrange(mark..., with: departures)
    }

    private func append(_ event: KeyEvent) {
        guard types.contains(event.type), pendingBytes < Self.pendingBytesMax else { return }
        if pendingBytes == 0 { hub.loop.atEndOfTurn { [self] in publish() } }
        pending.append(event)
        pendingBytes += event.key.count + Self.overhead
    }

    private func publish() {
        let events = pending
        pending = []
        pendingBytes = 0
        for event in events {
            let key = event.key
            let partition = LoopRedis.of(hub.loop).executor.shard.partition(of: key.span)
            LoopCache.whenStored(in: partition, on: hub.loop, bytes: key.count + Self.overhead) { [self] in send(event)
            }
        }
    }

    private func send(_ event: KeyEvent) {
        let key = event.key
        let stored = DatabaseID(of: key.span)
        // No Redis client reaches the HTTP cache.
        guard stored.isSelectable else { return }
        let database = hub.node.live.number(of: stored)
        let name = [UInt8](span: DatabaseID.name(of: key.span))
        if types.contains(.byKey) { send(Array(event.name.utf8), to: Array("__keyspace@\(database)__:".utf8) + name) }
        if types.contains(.byEvent) { send(name, to: Array("__keyevent@\(database)__:\(event.name)".utf8)) }
    }

    private func send(_ payload: [UInt8], to channel: [UInt8]) {
        guard channel.count <= Subscriptions.Limits().channelLengthMax,
            let message = PublishedMessage(
                channel: channel.span, payload: payload.span, budget: hub.redis.pubsub.backlog)
        else { return }
        hub.announce(message)
    }
}

/// A point in the keyspace events of the current loop, for work that may be undone. Valid until the caller returns to
/// the loop.
struct KeyEventMark {
    private let place = KeyEventPublisher.current.map { (publisher: $0, mark: $0.mark) }

    /// Forgets the events of the commands that ran since.
    func discardEvents() {
        if let (publisher, mark) = place { publisher.discardEvents(since: mark) }
    }
}
