import Reactor
import Web

/// One request to `/v1/listen`: a cursor into its loop's `ChannelLog`, and the answer. Used on its loop.
final class ChannelListener: Hashable {
    enum End: String, CaseIterable {
        case expired, revoked, full, unavailable
    }

    enum State {
        /// Waits until a read numbered above `read` reaches the log's end. `start` is where the client asked to resume.
        case waiting(read: UInt64, start: String?)
        case open
        case ending(End)
        case ended
    }

    let grant: ChannelGrant
    let maker: Caller
    var state: State
    /// The number of the grant's position.
    var grantNumber = 0
    /// All entries up to this number are written. It is kept current only while `isQueued`.
    var cursor = 0
    /// The listener is waiting for its turn, or for its client to read. An open one that is not queued has caught up.
    var isQueued = false
    /// The deadline while waiting, and the time of the next heartbeat once open.
    var dueAt: MonotonicTime
    private let exchange: HTTPExchange
    private var stream: HTTPResponseStream?

    /// Nothing more is written while a connection holds this many bytes.
    private static let backlogMax = 16 << 10
    /// Milliseconds until a plain EventSource reconnects. They vary, so that a crowd does not return at once.
    private static let retryTimes = 1_000...5_000
    private static let anyOrigin: StaticString = "Access-Control-Allow-Origin: *\r\n"

    init(_ exchange: HTTPExchange, _ grant: ChannelGrant, by maker: Caller, _ state: State, dueAt: MonotonicTime) {
        self.exchange = exchange
        self.grant = grant
        self.maker = maker
        self.state = state
        self.dueAt = dueAt
    }

    static func == (left: ChannelListener, right: ChannelListener) -> Bool { left === right }

    func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }

    static let invalidGrant = Problem(.unauthorized, "The grant is not valid, or no longer. Ask for a new one.")

    /// Also closes the connection, because an idle one would still count against the connection limit.
    static func refuse(_ exchange: HTTPExchange, _ problem: Problem = invalidGrant) {
        guard exchange.isAnswerable else { return }
        exchange.endWithClient {}
        exchange.respond(problem) { $0.headers(anyOrigin) }
    }

    func refuse() { Self.refuse(exchange) }

    var wantsOnlyHead: Bool { exchange.head.method == .head }

    /// Tries to flush a full backlog, and returns whether more may be written.
    func makeRoom() -> Bool {
        guard let connection = stream?.connection else { return false }
        if connection.backlog >= Self.backlogMax { connection.writeNow() }
        return connection.isOpen && connection.backlog < Self.backlogMax
    }

    func write(_ entry: ChannelEntry) {
        let text = entry.text
        stream?.sendUnlimited(text.span)
    }

    /// Writes a `position` or a `gap`. A stream's first event names its channels, so that a page notices other ones.
    func write(_ name: String, at position: String) {
        write("event: \(name)\nid: \(position)\ndata: \(stream == nil ? channelsAsJSON : "{}")\n\n")
    }

    private var channelsAsJSON: String {
        let names = Set(grant.channels.map(\.bytes)).sorted { $0.lexicographicallyPrecedes($1) }
        var json = JSONWriter()
        json.object { json in json.array("channels") { json in for name in names { json.string(utf8: name.span) } } }
        return String(decoding: json.bytes, as: UTF8.self)
    }

    /// Sends an `end` event, even if the stream has not started: EventSource does not retry after any status but 200.
    func finish(_ reason: End) {
        write("event: end\ndata: {\"reason\":\"\(reason.rawValue)\"}\n\n")
        stream?.finish()
    }

    private func write(_ text: String) {
        if let stream { return stream.sendUnlimited(text.utf8.span) }
        guard exchange.isAnswerable else { return }
        let response = exchange.respond(.ok)
        response.headers("Content-Type: text/event-stream\r\nCache-Control: no-store, no-transform\r\n")
        response.headers("X-Content-Type-Options: nosniff\r\nX-Accel-Buffering: no\r\n")
        response.headers(Self.anyOrigin)
        stream = response.stream()
        var random = SystemRandom()
        write("retry: \(Int.random(in: Self.retryTimes, using: &random))\n\n" + text)
    }
}
