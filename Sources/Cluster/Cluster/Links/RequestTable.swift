import HeapModule
package import Reactor

/// Tracks the requests in flight between this node and its peers, with their streams and deadlines.
///
/// A core. The requester numbers the streams, so the two directions never collide; a number is reused after four
/// billion others. Clocks differ, so a deadline is sent as the milliseconds remaining. The receiver's deadline is
/// therefore later by the transit time.
///
/// A request that this node sends ends exactly once: with an answer, a refusal, its deadline, or the loss of the link.
/// A later answer is ignored. Both tables are bounded, and a request over the limit is refused at once.
package struct RequestTable: Sendable {
    /// Asked by this node.
    private struct Asked: Sendable {
        let token: UInt64
        let deadline: MonotonicTime
    }

    /// Asked by a peer.
    private struct Serving: Sendable {
        let peer: PeerIdentity
        let stream: UInt32
        let deadline: MonotonicTime
    }

    private struct Stream: Hashable, Sendable {
        let peer: NodeID
        let number: UInt32
    }

    /// The deadline of an outgoing or incoming request. Equal deadlines are ordered by `number`.
    private struct Ending: Comparable, Sendable {
        let deadline: MonotonicTime
        let number: UInt64
        let what: What

        enum What: Sendable {
            case asked(Stream)
            case serving
        }

        static func < (left: Ending, right: Ending) -> Bool {
            (left.deadline, left.number) < (right.deadline, right.number)
        }

        static func == (left: Ending, right: Ending) -> Bool {
            (left.deadline, left.number) == (right.deadline, right.number)
        }
    }

    private var asked: [Stream: Asked] = [:]
    private var streams: [UInt64: Stream] = [:]
    private var serving: [UInt64: Serving] = [:]
    private var servingStreams: [Stream: UInt64] = [:]
    private var counts: [NodeID: Counts] = [:]
    private var lastStream: UInt32 = 0
    private var lastServed: UInt64 = 0
    private var lastEnding: UInt64 = 0
    /// Entries of finished requests are removed lazily.
    private var endings: Heap<Ending> = []
    private var outbox: [RequestDirective] = []

    /// The number of requests in flight with one peer.
    private struct Counts: Sendable {
        var asked = 0
        var serving = 0
    }

    /// The most requests in flight with one peer, in each direction.
    package static let perPeerMax = 4_096
    /// The size limit of a request or an answer, in bytes.
    package static let payloadMax = LinkKind.control.payloadMax - timeSize
    private static let timeSize = 4
    /// The longest timeout that a peer may ask for.
    package static let timeMax = Interval.minutes(10)
    /// The flags of a response that refuses the request.
    private static let refusal: UInt8 = 1

    package init() {}

    package var askedCount: Int { asked.count }
    package var servingCount: Int { serving.count }

    /// A lower bound on when the next request times out.
    package var nextDeadline: MonotonicTime { endings.min?.deadline ?? .never }
}

// MARK: - Asking

extension RequestTable {
    /// The caller's `token` must be unique among requests in flight.
    package mutating func ask(
        _ token: UInt64, of peer: NodeID, payload: [UInt8], deadline: MonotonicTime, at moment: Moment
    ) -> [RequestDirective] {
        precondition(streams[token] == nil, "the token \(token) is in use")
        precondition(payload.count <= Self.payloadMax, "a request of \(payload.count) bytes")
        guard deadline > moment.monotonic else { return [.answered(token, .timedOut)] }
        guard (counts[peer]?.asked ?? 0) < Self.perPeerMax else { return [.answered(token, .refused)] }
        let stream = nextStream(to: peer)
        asked[stream] = Asked(token: token, deadline: deadline)
        streams[token] = stream
        counts[peer, default: Counts()].asked += 1
        plan(deadline, .asked(stream))
        var writer = WireWriter(capacity: Self.timeSize + payload.count)
        writer.append(UInt32(min(deadline.since(moment.monotonic), Self.timeMax).milliseconds))
        writer.append(raw: payload)
        return [.send(Frame(type: .request, stream: stream.number, payload: writer.bytes), to: peer)]
    }

    private mutating func nextStream(to peer: NodeID) -> Stream {
        while true {
            lastStream &+= 1
            let stream = Stream(peer: peer, number: lastStream)
            if lastStream != 0, asked[stream] == nil { return stream }
        }
    }

    private mutating func finish(_ stream: Stream, _ outcome: RequestOutcome) {
        guard let request = asked.removeValue(forKey: stream) else { return }
        streams[request.token] = nil
        release(stream.peer) { $0.asked -= 1 }
        outbox.append(.answered(request.token, outcome))
    }
}

// MARK: - Serving

extension RequestTable {
    /// Answers an `asked` request. Does nothing if the request has already ended.
    package mutating func answer(_ token: UInt64, payload: [UInt8], at moment: Moment) -> [RequestDirective] {
        precondition(payload.count <= Self.payloadMax, "an answer of \(payload.count) bytes")
        guard let request = endServing(token), request.deadline > moment.monotonic else { return [] }
        return [.send(Frame(type: .response, stream: request.stream, payload: payload), to: request.peer.id)]
    }

    private mutating func serve(_ frame: Frame, from peer: PeerIdentity, at now: MonotonicTime) {
        var reader = WireReader(frame.payload.span)
        let stream = Stream(peer: peer.id, number: frame.stream)
        guard let time = try? reader.number(UInt32.self), let payload = try? reader.raw(reader.remaining),
            servingStreams[stream] == nil, (counts[peer.id]?.serving ?? 0) < Self.perPeerMax
        else {
            return outbox.append(
                .send(Frame(type: .response, flags: Self.refusal, stream: frame.stream), to: peer.id))
        }
        guard time > 0 else { return }
        let deadline = now + min(.milliseconds(UInt64(time)), Self.timeMax)
        lastServed += 1
        serving[lastServed] = Serving(peer: peer, stream: frame.stream, deadline: deadline)
        servingStreams[stream] = lastServed
        counts[peer.id, default: Counts()].serving += 1
        plan(deadline, .serving, number: lastServed)
        outbox.append(.asked(lastServed, from: peer, payload: payload, deadline: deadline))
    }

    private mutating func endServing(_ token: UInt64) -> Serving? {
        guard let request = serving.removeValue(forKey: token) else { return nil }
        servingStreams[Stream(peer: request.peer.id, number: request.stream)] = nil
        release(request.peer.id) { $0.serving -= 1 }
        return request
    }

    private mutating func withdraw(_ token: UInt64) {
        if endServing(token) != nil { outbox.append(.withdrawn(token)) }
    }
}

// MARK: - Links and time

extension RequestTable {
    /// Handles a `request`, `response` or `cancel` frame.
    package mutating func handleFrame(_ frame: Frame, from peer: PeerIdentity, at moment: Moment) -> [RequestDirective]
    {
        let stream = Stream(peer: peer.id, number: frame.stream)
        switch frame.type {
        case .request: serve(frame, from: peer, at: moment.monotonic)
        case .response: finish(stream, frame.flags == Self.refusal ? .refused : .answer(frame.payload))
        case .cancel: if let token = servingStreams[stream] { withdraw(token) }
        case .hello, .goodbye, .ping, .pong, .membership, .replication, .records, .exchange, .state, .tags, .publish,
            .jobs:
            preconditionFailure("\(frame.type) is no request")
        }
        return takeOutbox()
    }

    /// Handles a frame that could not be sent. `outcome` is `noLink` or `refused`.
    package mutating func undelivered(_ frame: Frame, to peer: NodeID, _ outcome: RequestOutcome) -> [RequestDirective]
    {
        // A lost response needs no handling, because the request times out at the node that sent it.
        if frame.type == .request { finish(Stream(peer: peer, number: frame.stream), outcome) }
        return takeOutbox()
    }

    /// Ends all requests in flight with `peer`, because its control link is down.
    package mutating func linkLost(_ peer: NodeID) -> [RequestDirective] {
        let lost = asked.keys.filter { $0.peer == peer }.sorted { $0.number < $1.number }
        for stream in lost { finish(stream, .linkLost) }
        for token in serving.keys.filter({ serving[$0]?.peer.id == peer }).sorted() { withdraw(token) }
        return takeOutbox()
    }

    package mutating func tick(at moment: Moment) -> [RequestDirective] {
        while let ending = endings.min, ending.deadline <= moment.monotonic {
            endings.removeMin()
            switch ending.what {
            case .asked(let stream): if asked[stream]?.deadline == ending.deadline { finish(stream, .timedOut) }
            case .serving: withdraw(ending.number)
            }
        }
        return takeOutbox()
    }

    private mutating func plan(_ deadline: MonotonicTime, _ what: Ending.What, number: UInt64? = nil) {
        lastEnding += 1
        endings.insert(Ending(deadline: deadline, number: number ?? lastEnding, what: what))
        guard endings.count > 2 * (asked.count + serving.count) + Self.endingsSlack else { return }
        endings = Heap(endings.unordered.filter(isInFlight))
    }

    /// Extra entries of finished requests that `endings` may hold before it is rebuilt.
    private static let endingsSlack = 64

    private func isInFlight(_ ending: Ending) -> Bool {
        switch ending.what {
        case .asked(let stream): asked[stream]?.deadline == ending.deadline
        case .serving: serving[ending.number] != nil
        }
    }

    private mutating func release(_ peer: NodeID, _ change: (inout Counts) -> Void) {
        guard var count = counts[peer] else { return }
        change(&count)
        counts[peer] = count.asked + count.serving > 0 ? count : nil
    }

    private mutating func takeOutbox() -> [RequestDirective] {
        defer { outbox = [] }
        return outbox
    }
}
