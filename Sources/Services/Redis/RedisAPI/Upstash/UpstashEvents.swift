import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Web

/// An event stream to one client, for its subscriptions or for MONITOR.
///
/// An event is one data line in Upstash's format: `data: message,chat,hello`. Messages are sent verbatim, except that a
/// line break starts another data line, since it would end the event (HTML Living Standard §9.2). A `PushOutput` limits
/// unread output, as for the Redis protocol. Used on its loop.
final class UpstashEvents: Subscriber, CommandMonitor {
    let subscriberID: SubscriberID
    /// The client that receives the stream, and the command that opened it.
    var caller: Caller
    private let command: Command
    private let words: ArgumentList
    private unowned let front: UpstashFront
    private let hub: PubSubHub
    /// Nil until the answer begins.
    private var stream: HTTPResponseStream?
    private var output: PushOutput?
    private var isEnded = false

    /// `command` and `words` are the call that opens the stream.
    init(front: UpstashFront, _ command: Command, _ words: ArgumentList, _ caller: Caller) {
        self.front = front
        self.command = command
        self.words = words
        self.caller = caller
        hub = PubSubHub.of(front.executor.loop)
        subscriberID = SubscriberID(rawValue: front.executor.redis.makeClientID())
    }

    /// Whether `caller` may receive this stream.
    func isPermitted(to caller: Caller) -> Bool {
        let words = words
        return caller.refusal(of: command, words.arguments, in: .httpCache) == nil
    }

    /// Starts the response, which lasts until the client leaves.
    func open(_ exchange: HTTPExchange) {
        exchange.endWithClient { [self] in end() }
        let response = exchange.respond(.ok)
        front.addSyncToken(to: response)
        response.headers("Content-Type: text/event-stream\r\nCache-Control: no-store\r\n")
        response.headers("X-Content-Type-Options: nosniff\r\nX-Accel-Buffering: no\r\n")
        let stream = response.stream()
        self.stream = stream
        if let connection = stream.connection { output = hub.openOutput(subscriberID, connection) }
    }

    /// Ends the stream from the node's side. Upstash's SDK neither reports the end of a stream nor reconnects, so the
    /// last events say that the subscriptions are over.
    func dismiss() {
        var count = hub.count(of: subscriberID)
        for kind in [Subscriptions.Kind.channel, .pattern] {
            for name in hub.names(of: subscriberID, kind) {
                count -= 1
                confirm(kind == .channel ? "unsubscribe" : "punsubscribe", name, count)
            }
        }
        end()
    }

    /// Ends the stream and its subscriptions.
    private func end() {
        guard !isEnded else { return }
        isEnded = true
        hub.leave(subscriberID)
        hub.removeMonitor(subscriberID)
        output?.end()
        front.didEnd(self)
        stream?.finish()
    }

    func sendHeartbeat() {
        push(Array(":\n\n".utf8))
    }

    // MARK: Events

    /// `count` is the client's number of subscriptions after this one was added or removed.
    func confirm(_ word: StaticString, _ name: [UInt8], _ count: Int) {
        var event = UpstashEvent(word)
        event.append(field: name.span)
        event.append(field: "\(count)".utf8.span)
        push(event.bytes)
    }

    func confirmMonitoring() {
        push(UpstashEvent("\"OK\"").bytes)
    }

    func deliver(_ message: PublishedMessage, pattern: [UInt8]?) {
        var event = UpstashEvent(pattern == nil ? "message" : "pmessage")
        if let pattern { event.append(field: pattern.span) }
        event.append(field: message.channel.span)
        switch message.payload {
        case .bytes(let bytes): event.append(field: bytes.span)
        case .shared(let blob): event.append(field: blob.span)
        }
        push(event.bytes)
    }

    func sendMonitorLine(_ line: [UInt8]) {
        var event = UpstashEvent("")
        event.append(line.span)
        push(event.bytes)
    }

    func drop() {
        output?.drop()
    }

    private func push(_ bytes: [UInt8]) {
        guard let stream else { return }
        output?.push { _ in stream.sendUnlimited(bytes.span) }
    }
}

/// The text of one event.
struct UpstashEvent {
    private var text: [UInt8] = Array("data: ".utf8)

    /// `word` is the event's first field.
    init(_ word: StaticString) {
        text += Array(word.description.utf8)
    }

    mutating func append(field: Span<UInt8>) {
        text.append(UInt8(ascii: ","))
        append(field)
    }

    mutating func append(_ bytes: Span<UInt8>) {
        text.reserveCapacity(text.count + bytes.count + 2)
        var index = 0
        while index < bytes.count {
            switch bytes[index] {
            case 0x0D:
                text += Self.lineBreak
                // CRLF counts as one line break.
                if index + 1 < bytes.count, bytes[index + 1] == 0x0A { index += 1 }
            case 0x0A:
                text += Self.lineBreak
            case let byte:
                text.append(byte)
            }
            index += 1
        }
    }

    var bytes: [UInt8] { text + [0x0A, 0x0A] }

    private static let lineBreak = Array("\ndata: ".utf8)
}

// MARK: - The streams of a loop

extension UpstashFront {
    /// Handles a request for an event stream. Returns false for other commands, or if the client accepts no stream.
    func openEvents(_ exchange: HTTPExchange) throws(CommandError) -> Bool {
        let head = exchange.head
        guard head.method != .head, accepts(head, "text/event-stream"),
            let index = executor.table.index(of: head.firstSegment),
            case .control(let control) = executor.table.commands[index].handler
        else { return false }
        let command = executor.table.commands[index]
        guard !node.isDraining else {
            answerError(exchange, HTTPStatus(503), "ERR the node is stopping") { $0.headers("Retry-After: 1\r\n") }
            return true
        }

        switch control {
        case .subscribe: try subscribe(exchange, command, "subscribe", .channel)
        case .psubscribe: try subscribe(exchange, command, "psubscribe", .pattern)
        case .monitor: try monitor(exchange, command)
        case .multi, .exec, .discard, .watch, .unsubscribe, .punsubscribe, .ssubscribe, .sunsubscribe, .hello, .quit,
            .reset,
            .clientReply:
            return false
        }
        return true
    }

    private func subscribe(
        _ exchange: HTTPExchange, _ command: Command, _ word: StaticString, _ kind: Subscriptions.Kind
    ) throws(CommandError) {
        let events = try makeEvents(exchange, command)
        let names = reader.words.behindFirst
        guard !names.isEmpty else { throw .arity(word.description) }
        let hub = PubSubHub.of(executor.loop)
        var counts: [Int] = []
        do throws(CommandError) {
            for name in names {
                try hub.subscribe(events, to: name, as: kind)
                counts.append(hub.count(of: events.subscriberID))
            }
        } catch {
            hub.leave(events.subscriberID)
            throw error
        }
        open(events, exchange)
        for (name, count) in zip(names, counts) { events.confirm(word, name, count) }
    }

    private func monitor(_ exchange: HTTPExchange, _ command: Command) throws(CommandError) {
        let events = try makeEvents(exchange, command)
        guard reader.words.behindFirst.isEmpty else { throw .arity("monitor") }
        open(events, exchange)
        PubSubHub.of(executor.loop).addMonitor(events)
        events.confirmMonitoring()
    }

    private func open(_ events: UpstashEvents, _ exchange: HTTPExchange) {
        streams[events.subscriberID] = events
        events.open(exchange)
        guard heartbeat == nil else { return }
        let timer = LoopTimer(loop: executor.loop) { [unowned self] in
            for events in Array(streams.values) { events.sendHeartbeat() }
        }
        timer.start(after: UpstashLimits.heartbeatInterval, every: UpstashLimits.heartbeatInterval)
        heartbeat = timer
    }

    func didEnd(_ events: UpstashEvents) {
        streams[events.subscriberID] = nil
        guard streams.isEmpty else { return }
        heartbeat?.close()
        heartbeat = nil
    }

    /// Ends all streams when the node stops, since they would otherwise hold up the drain.
    func endEvents() {
        for events in Array(streams.values) { events.dismiss() }
    }

    /// Creates a stream, or throws if the caller lacks permission. Leaves the path's words in `reader`.
    private func makeEvents(_ exchange: HTTPExchange, _ command: Command) throws(CommandError) -> UpstashEvents {
        let head = exchange.head
        try reader.readSegments(head.commandPath)
        let words = reader.words
        let caller = caller(of: exchange)
        if let refusal = caller.refusal(of: command, words.arguments, in: .httpCache) { throw refusal }
        return UpstashEvents(front: self, command, words, caller)
    }

    private func accepts(_ head: HTTPRequestHead, _ type: String) -> Bool {
        String(copying: head.valueOrEmpty(of: .accept)).lowercased().contains(type)
    }
}

extension ArgumentList {
    fileprivate var behindFirst: [[UInt8]] {
        let arguments = arguments
        return (1..<arguments.count).map { arguments.bytes($0) }
    }
}
