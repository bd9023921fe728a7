import DequeModule
import Host
import Reactor
import Web

/// The listeners of one loop. Used on its loop.
///
/// Every write to a listener waits in one queue, of which each turn serves a part: openings, events, heartbeats and
/// ends. So a broadcast to thousands holds up no other request.
final class LoopChannels: LoopPart {
    private let service: ChannelService
    private let loop: EventLoop
    private let access: LoopAccess
    private var log = ChannelLog()
    /// The number of the latest read that reached the end of the log, or 0 while the log is being loaded.
    private var completeRead: UInt64 = 0
    /// When a read last succeeded.
    private var readAt = MonotonicTime.zero

    private var all: Set<ChannelListener> = []
    private var waiting: Set<ChannelListener> = []
    private var byChannel: [ChannelName: Set<ChannelListener>] = [:]
    private var queue: Deque<ChannelListener> = []
    /// Listeners whose clients have too much unread output.
    private var stalled: [ChannelListener] = []
    private var isServiceDue = false
    private var sweepAt = MonotonicTime.zero
    private var isDraining = false
    private(set) var statistics = ChannelStatistics()

    private static let listenersPerTurnMax = 256
    private static let bytesPerTurnMax = 1 << 20
    /// How long a new listener waits for a read, how long streams survive without a successful read, and the heartbeat
    /// interval.
    private static let waitMax = Interval.seconds(4)
    private static let silenceMax = Interval.seconds(10)
    private static let heartbeatTime = Interval.seconds(10)
    /// The time between checks of all deadlines, and before a stalled listener is tried again.
    private static let sweepTime = Interval.milliseconds(500)
    private static let stallTime = Interval.milliseconds(50)

    init(_ service: ChannelService, _ parts: LoopParts) {
        self.service = service
        loop = parts.loop
        access = parts.access
    }

    static func of(_ loop: EventLoop) -> LoopChannels { LoopParts.of(loop)[LoopChannels.self] }
}

// MARK: - Inputs

extension LoopChannels {
    /// The listener first awaits a read that begins after now. A lagging node would otherwise report false gaps.
    func add(_ exchange: HTTPExchange, _ grant: ChannelGrant, by maker: Caller, start: String?) {
        let listener = ChannelListener(
            exchange, grant, by: maker, .waiting(read: service.readCount, start: start),
            dueAt: loop.monotonicNow + Self.waitMax)
        exchange.expireLater(by: .max)
        exchange.endWithClient { [self] in if remove(listener) { listener.finish(.unavailable) } }
        guard !isDraining else { return finish(listener, .unavailable) }
        guard service.listeners.add(max: service.policy.listenersMax) else {
            service.tell { $0.noteFull() }
            return finish(listener, .full)
        }
        all.insert(listener)
        waiting.insert(listener)
        service.tell { $0.follow() }
    }

    func applyChange(_ change: ChannelLog.Change, read: UInt64) {
        readAt = loop.monotonicNow
        if change.restartsAt != nil {
            completeRead = 0
            for listener in all.subtracting(waiting) { end(listener, .expired) }
        }
        // Queue the listeners before the log grows, so that their cursors precede the new entries.
        for name in Set(change.entries.compactMap(\.channel)) {
            for listener in byChannel[name] ?? [] { enqueue(listener) }
        }
        log.apply(change)

        guard change.reachesEnd else { return }
        completeRead = read
        for listener in waiting { enqueue(listener) }
    }

    func tick(lateness: Interval) {
        guard !all.isEmpty, case let now = loop.monotonicNow, now >= sweepAt else { return }
        sweepAt = now + Self.sweepTime
        for listener in all {
            switch listener.state {
            case .waiting(let read, _): if completeRead <= read, listener.dueAt <= now { end(listener, .unavailable) }
            case .open where readAt + Self.silenceMax <= now: end(listener, .unavailable)
            case .open: if listener.dueAt <= now || listener.grant.deadline <= loop.now { enqueue(listener) }
            case .ending, .ended: break
            }
        }
    }

    func tokensChanged() {
        for listener in all where !listener.grant.isAllowed(for: access.renewed(listener.maker)) {
            end(listener, .revoked)
        }
    }

    func drain(time: Interval, completion: @escaping (_ cut: Int) -> Void) {
        isDraining = true
        for listener in all { end(listener, .unavailable) }
        completion(0)
    }
}

// MARK: - The queue

extension LoopChannels {
    private func enqueue(_ listener: ChannelListener) {
        guard !listener.isQueued else { return }
        listener.isQueued = true
        listener.cursor = log.newestNumber
        queue.append(listener)
        serveSoon()
    }

    private func stall(_ listener: ChannelListener) {
        stalled.append(listener)
        guard stalled.count == 1 else { return }
        loop.run { [loop] in
            await loop.sleep(for: LoopChannels.stallTime)
            LoopChannels.of(loop).resumeStalled()
        }
    }

    private func resumeStalled() {
        queue += stalled
        stalled = []
        serveSoon()
    }

    private func serveSoon() {
        guard !isServiceDue, !queue.isEmpty else { return }
        isServiceDue = true
        loop.execute { [loop] in Self.of(loop).serve() }
    }

    private func serve() {
        var bytesLeft = Self.bytesPerTurnMax
        for _ in 0..<Self.listenersPerTurnMax {
            guard bytesLeft > 0, let listener = queue.popFirst() else { break }
            switch listener.state {
            case .waiting(let read, _) where completeRead <= read: listener.isQueued = false
            case .waiting(_, let start): if open(listener, at: start) { writeEvents(listener, &bytesLeft) }
            case .open: writeEvents(listener, &bytesLeft)
            case .ending(let reason): finish(listener, reason)
            case .ended: break
            }
        }
        isServiceDue = false
        serveSoon()
    }
}

// MARK: - One listener

extension LoopChannels {
    /// A grant counts only while its own position is known, so that no revocation is forgotten.
    private func open(_ listener: ChannelListener, at start: String?) -> Bool {
        let grant = listener.grant
        guard let grantNumber = log.number(of: grant.position), !log.isRevoked(grant.channels, after: grantNumber)
        else {
            remove(listener)
            listener.refuse()
            return false
        }
        guard !listener.wantsOnlyHead else {
            remove(listener)
            listener.finish(.unavailable)
            return false
        }

        waiting.remove(listener)
        for name in grant.channels { byChannel[name, default: []].insert(listener) }
        listener.state = .open
        listener.grantNumber = grantNumber
        listener.dueAt = loop.monotonicNow + Self.heartbeatTime

        if let number = log.number(of: start ?? grant.position) {
            listener.cursor = number
            listener.write("position", at: start ?? grant.position)
        } else {
            listener.cursor = log.newestNumber
            listener.write("gap", at: log.newestPosition)
            statistics.gaps += 1
        }
        return true
    }

    private func writeEvents(_ listener: ChannelListener, _ bytesLeft: inout Int) {
        guard listener.cursor >= log.baseNumber, listener.grant.deadline > loop.now else {
            return finish(listener, .expired)
        }
        while let number = log.next(of: listener.grant.channels, after: listener.cursor) {
            let entry = log[number]
            if entry.kind == .revoke, number > listener.grantNumber { return finish(listener, .revoked) }
            guard bytesLeft > 0 else { return queue.append(listener) }
            guard listener.makeRoom() else { return stall(listener) }
            listener.write(entry)
            listener.cursor = number
            bytesLeft -= entry.text.count
            if entry.kind == .event { statistics.events += 1 }
        }

        listener.isQueued = false
        guard listener.dueAt <= loop.monotonicNow else { return }
        listener.dueAt = loop.monotonicNow + Self.heartbeatTime
        if listener.makeRoom() { listener.write("position", at: log.newestPosition) }
    }

    /// The listener gets no further event, and is finished in its turn.
    private func end(_ listener: ChannelListener, _ reason: ChannelListener.End) {
        if case .ending = listener.state { return }
        listener.state = .ending(reason)
        enqueue(listener)
    }

    private func finish(_ listener: ChannelListener, _ reason: ChannelListener.End) {
        statistics.ends[reason, default: 0] += 1
        remove(listener)
        listener.finish(reason)
    }

    /// Returns false if the listener was not here.
    @discardableResult
    private func remove(_ listener: ChannelListener) -> Bool {
        listener.state = .ended
        guard all.remove(listener) != nil else { return false }
        service.listeners.remove()
        waiting.remove(listener)
        for name in listener.grant.channels {
            byChannel[name]?.remove(listener)
            if byChannel[name]?.isEmpty == true { byChannel[name] = nil }
        }
        return true
    }
}

/// The counters of one loop.
struct ChannelStatistics: Sendable {
    var events = 0
    var gaps = 0
    var ends: [ChannelListener.End: Int] = [:]
}
