import Cluster
import Reactor

/// Gathers one loop's messages for the other nodes, so that those of a turn share one step to the first loop, one
/// frame, and one question about their receivers. Used on its loop.
final class RelayOutbox {
    /// Gets the number of receivers at other nodes, on the outbox's loop.
    typealias Counted = (Int) -> Void
    /// Takes the messages of one frame, and answers the question on any loop. See `PubSubRelay.send`.
    typealias Send = ([PublishedMessage], SubscriberQuestion, _ answer: @escaping @Sendable ([Int]) -> Void) -> Void

    private let loop: EventLoop
    private let send: Send
    private var messages: [PublishedMessage] = []
    private var byteCount = 0
    /// The channels of the messages that are counted. A run of messages to one channel has one entry.
    private var channels: [[UInt8]] = []
    private var waiters: [(channel: Int, counted: Counted)] = []
    private var willFlush = false

    init(loop: EventLoop, send: @escaping Send) {
        self.loop = loop
        self.send = send
    }

    func post(_ message: PublishedMessage, counted: Counted?) {
        // The two kinds of message share neither a frame nor a question.
        let size = PublishedFrame.size(of: message)
        guard size <= PublishedFrame.bytesMax else { return counted?(0) ?? () }
        if byteCount + size > SubscriberQuestion.bytesMax || messages.last?.isSharded == !message.isSharded { flush() }
        messages.append(message)
        byteCount += size
        if let counted {
            if channels.last != message.channel { channels.append(message.channel) }
            waiters.append((channels.count - 1, counted))
        }

        guard !willFlush else { return }
        willFlush = true
        loop.atEndOfTurn { [self] in
            willFlush = false
            flush()
        }
    }

    private func flush() {
        guard let isSharded = messages.last?.isSharded else { return }
        let messages = exchange(&messages, with: [])
        let question = SubscriberQuestion(channels: exchange(&channels, with: []), isSharded: isSharded)
        let waiters = LoopBound(exchange(&waiters, with: []), on: loop)
        byteCount = 0
        send(messages, question) { [loop] counts in
            guard !counts.isEmpty else { return }
            // Never from within `post`, whose caller may be in the middle of another message.
            loop.execute { for (channel, counted) in waiters.value { counted(counts[channel]) } }
        }
    }
}

extension RedisService {
    /// A `RelayOutbox.Send`. The messages are lost if the first loop is too far behind.
    nonisolated func sendToPeers(
        _ messages: [PublishedMessage], asking question: SubscriberQuestion,
        answer: @escaping @Sendable ([Int]) -> Void
    ) {
        let isTaken = pubsub.dispatch(byteCount: messages.reduce(0) { $0 + $1.byteCount }, to: loop) { [self] in
            assumeIsolated { $0.relay.send(messages, asking: question, completion: answer) }
        }
        if !isTaken { answer(question.channels.map { _ in 0 }) }
    }
}
