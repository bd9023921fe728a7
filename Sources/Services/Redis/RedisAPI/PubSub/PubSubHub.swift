import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands

/// Pub/sub on one loop: tracks its subscribers, and passes messages to other loops. Used on its loop.
///
/// A message is delivered on the publisher's own loop at once and sent to every other loop that has subscribers. The
/// inboxes of loops keep the order of one sender, so messages of one publisher reach each subscriber in order.
final class PubSubHub: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    let node: NodeContext
    let redis: RedisService
    let loop: EventLoop
    private let subscriptions: Locked<Subscriptions>
    private var subscribers: [SubscriberID: any Subscriber] = [:]
    private let outbox: RelayOutbox
    private var outputs: [SubscriberID: PushOutput] = [:]
    /// The subscriptions that this loop has reported to `WrongDatabaseSubscriptions`.
    private var wrongDatabase: Set<Subscription> = []
    var monitors: [any CommandMonitor] = []
    /// Lines for monitors on other loops, to be sent in the next turn.
    var linesToSend: [[UInt8]] = []
    var linesToSendBytes = 0
    private(set) var statistics = PubSubStatistics()
    /// The bytes held by clients dropped in this turn. Some are freed only in the next turn, when the sockets close.
    private var leaving = 0

    private struct Subscription: Hashable {
        let id: SubscriberID
        let name: [UInt8]
        let kind: Subscriptions.Kind
    }

    /// The backlog is checked after this many deliveries of one message.
    private static let deliveriesUnlookedMax = 64
    /// Lines for other loops are sent at once, instead of in the next turn, when they exceed this size.
    static let linesBytesMax = 1 << 20

    init(node: NodeContext, loop: EventLoop) {
        self.node = node
        redis = node.redis
        self.loop = loop
        outbox = RelayOutbox(loop: loop, send: redis.sendToPeers)
        subscriptions = redis.pubsub.tables[loop.index]
    }

    var outputMax: Int { node.live.outputMax }

    static func of(_ loop: EventLoop) -> PubSubHub { LoopRedis.of(loop).pubsub }
}

/// The pub/sub counters and gauges of one loop.
struct PubSubStatistics: Sendable {
    var channels = 0
    var patterns = 0
    var shardChannels = 0
    var messages = 0
    var dropped = 0
    var subscribers = 0
    var monitors = 0
}

// MARK: - Subscribing

extension PubSubHub {
    /// Subscribes to `name`. Subscribing again has no effect.
    func subscribe(
        _ subscriber: any Subscriber, to name: [UInt8], as kind: Subscriptions.Kind
    ) throws(CommandError) {
        loop.assertInLoop()
        let cost = Subscriptions.cost(of: name)
        guard node.cache.account.reserve(cost) else { throw .outOfMemory }
        var isNew = false
        defer { if !isNew { node.cache.account.release(cost) } }
        let result = subscriptions.withLock { table in
            Result { () throws(Subscriptions.Failure) in
                try table.subscribe(subscriber.subscriberID, to: name, as: kind)
            }
        }
        isNew = try result.mapError { CommandError($0, Subscriptions.Limits()) }.get()

        guard isNew else { return }
        subscribers[subscriber.subscriberID] = subscriber
        redis.pubsub.addSubscriptions(1, loop: loop.index)
        updateStatistics()
    }

    /// Has `tribe status` warn of a subscription until an hour after it ends.
    func noteWrongDatabase(
        _ id: SubscriberID, to name: [UInt8], as kind: Subscriptions.Kind, in database: DatabaseNumber
    ) {
        guard wrongDatabase.insert(Subscription(id: id, name: name, kind: kind)).inserted else { return }
        redis.tell { $0.wrongDatabaseSubscriptions.began(name, in: database, now: $0.loop.monotonicNow) }
    }

    /// Ends the subscription of `name`, if there is one.
    func unsubscribe(_ id: SubscriberID, from name: [UInt8], as kind: Subscriptions.Kind) {
        guard subscriptions.withLock({ $0.unsubscribe(id, from: name, as: kind) }) else { return }
        node.cache.account.release(Subscriptions.cost(of: name))
        redis.pubsub.addSubscriptions(-1, loop: loop.index)
        if wrongDatabase.remove(Subscription(id: id, name: name, kind: kind)) != nil {
            redis.tell { $0.wrongDatabaseSubscriptions.ended(name, now: $0.loop.monotonicNow) }
        }
        if count(of: id) + count(of: id, .shardChannel) == 0 { subscribers[id] = nil }
        updateStatistics()
    }

    /// Ends all of a subscriber's subscriptions without notifying it.
    func leave(_ id: SubscriberID) {
        guard subscribers[id] != nil else { return }
        for kind in Subscriptions.Kind.allCases {
            for name in names(of: id, kind) { unsubscribe(id, from: name, as: kind) }
        }
    }

    /// The names that `id` is subscribed to, in order.
    func names(of id: SubscriberID, _ kind: Subscriptions.Kind) -> [[UInt8]] {
        subscriptions.withLock { $0.names(of: id, kind) }
    }

    func count(of id: SubscriberID, _ kind: Subscriptions.Kind) -> Int {
        subscriptions.withLock { $0.count(of: id, kind) }
    }

    /// The number of channels plus patterns, as reported in replies to SUBSCRIBE and UNSUBSCRIBE.
    func count(of id: SubscriberID) -> Int { count(of: id, .channel) + count(of: id, .pattern) }

    func updateStatistics() {
        subscriptions.withLock {
            statistics.channels = $0.channelCount
            statistics.patterns = $0.patternCount
            statistics.shardChannels = $0.shardChannelCount
        }
        statistics.subscribers = subscribers.count
        statistics.monitors = monitors.count
    }
}

// MARK: - Questions about this loop

extension PubSubHub {
    func channelNames(isSharded: Bool) -> [[UInt8]] {
        subscriptions.withLock { isSharded ? $0.shardChannelNames : $0.channelNames }
    }

    var patternNames: [[UInt8]] { subscriptions.withLock { $0.patternNames } }

    func subscriberCount(of channel: [UInt8], isSharded: Bool) -> Int {
        subscriptions.withLock { $0.subscriberCount(of: channel, isSharded: isSharded) }
    }
}

// MARK: - Publishing

extension PubSubHub {
    typealias Receipt = Result<Int, CommandError>

    /// Delivers `message` on every loop and sends it to the other nodes. Calls `completion` once on this loop, possibly
    /// before returning, with the number of receivers. Those of other nodes count only with `countsPeers`.
    func publish(_ message: PublishedMessage, countsPeers: Bool, completion: @escaping @Sendable (Receipt) -> Void) {
        loop.assertInLoop()
        statistics.messages &+= 1
        let receipt = deliver(message)
        guard case .success(let own) = receipt else { return completion(receipt) }
        let others = redis.pubsub.subscribedLoops(besides: loop.index)
        let asksPeers = countsPeers && hasPeers
        if !asksPeers { sendToPeers(message) }
        guard !others.isEmpty else {
            return asksPeers ? outbox.post(message) { completion(.success(own + $0)) } : completion(receipt)
        }

        let collected = Collected<Receipt>(from: others.count + (asksPeers ? 1 : 0)) { receipts in
            completion(Self.sum([receipt] + receipts))
        }
        if asksPeers { outbox.post(message) { collected.add([.success($0)]) } }
        for other in others {
            let other = node.loopSet.loops[other]
            let callerLoop = loop
            other.execute {
                let receipt = PubSubHub.of(other).deliver(message)
                callerLoop.execute { collected.add([receipt]) }
            }
        }
    }

    private var hasPeers: Bool { LoopParts.of(loop).cluster.view.snapshot.members.count > 1 }

    private func sendToPeers(_ message: PublishedMessage) {
        if hasPeers { outbox.post(message, counted: nil) }
    }

    /// Publishes a message without counting its receivers. Loops that are too far behind miss it.
    func announce(_ message: PublishedMessage) {
        deliverUncounted(message)
        sendToPeers(message)
    }

    /// Delivers on every loop of this node.
    func deliverUncounted(_ message: PublishedMessage) {
        _ = deliver(message)
        for other in redis.pubsub.subscribedLoops(besides: loop.index) {
            let other = node.loopSet.loops[other]
            redis.pubsub.dispatch(byteCount: message.byteCount, to: other) { _ = PubSubHub.of(other).deliver(message) }
        }
    }

    private static func sum(_ receipts: [Receipt]) -> Receipt {
        var count = 0
        for receipt in receipts {
            switch receipt {
            case .success(let more): count += more
            case .failure: return receipt
            }
        }
        return .success(count)
    }

    /// Delivers to this loop's subscribers.
    private func deliver(_ message: PublishedMessage) -> Receipt {
        loop.assertInLoop()
        do throws(Subscriptions.Failure) {
            var count = 0
            let audiences = try subscriptions.audiences(of: message.channel, isSharded: message.isSharded)
            deliver(message, to: audiences, count: &count)
            dropSlowestIfOver()
            return .success(count)
        } catch {
            return .failure(CommandError(error, Subscriptions.Limits()))
        }
    }

    private func deliver(_ message: PublishedMessage, to audiences: [Subscriptions.Audience], count: inout Int) {
        for audience in audiences {
            for id in audience.subscribers {
                // A subscriber that left during this delivery gets nothing, but is still counted.
                subscribers[id]?.deliver(message, pattern: audience.pattern)
                count += 1
                if count % Self.deliveriesUnlookedMax == 0 { dropSlowestIfOver() }
            }
        }
    }
}

extension CommandError {
    init(_ failure: Subscriptions.Failure, _ limits: Subscriptions.Limits) {
        switch failure {
        case .nameTooLong:
            self.init(
                "ERR a channel has at most \(limits.channelLengthMax) bytes, a pattern \(limits.patternLengthMax)")
        case .full:
            self.init("ERR max number of subscriptions reached")
        case .tooMuchWork:
            self.init("ERR the channel cannot be compared with all patterns that are subscribed")
        }
    }
}

// MARK: - Slow readers

extension PubSubHub {
    /// Opens the output for all pushes to `connection`. It ends when the connection does.
    func openOutput(_ id: SubscriberID, _ connection: TCPConnection) -> PushOutput {
        let output = PushOutput(id: id, connection: connection, hub: self)
        outputs[id] = output
        return output
    }

    func didEnd(_ output: PushOutput) { outputs[output.id] = nil }

    func charge(_ bytes: Int) { redis.pubsub.backlog.charge(bytes, loop: loop.index) }

    func countDropped() { statistics.dropped &+= 1 }

    /// If the node's backlog is over its limit, drops the clients with the most unread output, or asks the fullest loop
    /// to do so.
    func dropSlowestIfOver() {
        let backlog = redis.pubsub.backlog
        guard backlog.used - leaving > backlog.bytesMax else { return }
        // Flush this turn's output first, so that it does not count against clients that keep up.
        for output in Array(outputs.values) where output.unread > 0 { output.writeNow() }
        guard backlog.used - leaving > backlog.bytesMax else { return }
        let fullest = backlog.fullestLoop
        if fullest == loop.index {
            dropSlowest()
        } else if backlog.ask(fullest) {
            let other = node.loopSet.loops[fullest]
            other.execute {
                backlog.answered(other.index)
                PubSubHub.of(other).dropSlowestIfOver()
            }
        }
    }

    /// Frees a quarter of the limit, to amortize the cost of sorting all clients.
    private func dropSlowest() {
        let backlog = redis.pubsub.backlog
        var excess = backlog.excess - leaving
        let slowest = outputs.values.filter { $0.unread > 0 }
            .sorted { ($0.unread, $1.id.rawValue) > ($1.unread, $0.id.rawValue) }
        for output in slowest {
            guard excess > 0 else { return }
            let unread = output.unread
            let shared = output.sharedUnread
            excess -= unread
            output.drop()
            isLeaving(shared)
        }
    }

    private func isLeaving(_ bytes: Int) {
        if leaving == 0, bytes > 0 { loop.execute { [self] in leaving = 0 } }
        leaving += bytes
    }
}
