import Cluster
import Reactor
import Replication

/// Connects the `Forwarder` of every loop with the links to other nodes, which live on the first loop. It hands each
/// incoming message to the right loop, and resends answers that did not fit in a link's queue.
final class ForwardPort: @unchecked Sendable {
    // Used on the first loop only, except for `send` and `isCongested`.

    private let loopSet: LoopSet
    private let write: ([PeerMessage]) -> Void
    private var late = LateAnswers()
    /// The peers with a large backlog of unsent answers. This is a copy of `late.crowded` that any loop can read.
    private let crowded = Locked<Set<NodeID>>([])
    private var timer: LoopTimer?

    /// `write` sends frames to peers. It must call `handleUnsent` for each frame that it cannot send.
    init(loopSet: LoopSet, write: @escaping ([PeerMessage]) -> Void) {
        self.loopSet = loopSet
        self.write = write
    }

    private var first: EventLoop { loopSet.loops[0] }

    /// Whether the peer sends requests faster than it reads the answers. Safe to call on any loop.
    func isCongested(_ peer: NodeID) -> Bool { crowded.withLock { $0.contains(peer) } }

    /// Whether any answer waits for room in its link.
    var hasLateAnswers: Bool { !late.isEmpty }

    private func publishCrowdedPeers() {
        let peers = late.crowded
        crowded.withLock { $0 = peers }
    }

    func send(_ frames: [PeerMessage]) { first.executeHereOrThere { [self] in write(frames) } }

    /// Hands the messages of an `exchange` frame to their loops. Throws if the frame is malformed.
    func handleFrame(_ payload: [UInt8], from peer: NodeID) throws(WireError) {
        first.assertInLoop()
        late.recordContact(peer)
        let messages = try ForwardCodec.decode(payload.span)
        let count = loopSet.loops.count
        for loop in loopSet.loops {
            let own = count == 1 ? messages : messages.filter { $0.loop(of: count) == loop.index }
            guard !own.isEmpty else { continue }
            loop.executeHereOrThere { Self.forwarder(of: loop).handleMessages(own, in: payload.span, from: peer) }
        }
    }

    private static func forwarder(of loop: EventLoop) -> Forwarder { LoopCache.of(loop).coordinator.forwarder }

    /// Handles a frame that was not sent because the link is down or full. Reroutes its requests, and retries its
    /// answers soon.
    func handleUnsent(_ payload: [UInt8], to peer: NodeID) {
        first.assertInLoop()
        guard let messages = try? ForwardCodec.decode(payload.span) else { return }
        var byLoop = [[ForwardNumber]](repeating: [], count: loopSet.loops.count)
        for message in messages {
            if case .request = message.body {
                byLoop[message.number.loop].append(message.number)
            } else {
                late.append(Array(payload[message.range]), message.number, to: peer, now: first.monotonicNow)
            }
        }
        if !late.isEmpty {
            publishCrowdedPeers()
            sendAgainSoon()
        }
        for (loop, numbers) in zip(loopSet.loops, byLoop) where !numbers.isEmpty {
            loop.executeHereOrThere { Self.forwarder(of: loop).handleUnsent(numbers, to: peer) }
        }
    }

    private func sendAgainSoon() {
        guard timer == nil else { return }
        let timer = LoopTimer(loop: first) { [self] in
            self.timer?.close()
            self.timer = nil
            var outbox = PeerOutbox(.exchange, linkForLong: .bulk)
            for (peer, messages) in late.takeRetries() {
                for message in messages { outbox.append(to: peer) { $0.append(raw: message) } }
            }
            write(outbox.drainMessages())
            publishCrowdedPeers()
            if !late.isEmpty { sendAgainSoon() }
        }
        self.timer = timer
        timer.start(after: LateAnswers.interval)
    }

    /// Reroutes the requests in flight to `peer` after a link to it has broken.
    func handleLinkLost(_ peer: NodeID) {
        late.handleLinkLost(peer)
        publishCrowdedPeers()
        for loop in loopSet.loops {
            loop.executeHereOrThere { Self.forwarder(of: loop).handleLinkLost(peer) }
        }
    }

    func handleReconnect(_ peer: NodeID) {
        for loop in loopSet.loops {
            loop.executeHereOrThere { Self.forwarder(of: loop).handleReconnect(peer) }
        }
    }
}

extension ForwardMessage {
    /// The index of the loop that handles this message, out of `count` loops. A request goes to the loop of its
    /// partition, and an answer to the loop that asked.
    fileprivate func loop(of count: Int) -> Int {
        switch body {
        case .request(let head, _): Int(head.partition.home.rawValue) % count
        case .done, .reroute, .early, .refused: number.loop
        }
    }
}
