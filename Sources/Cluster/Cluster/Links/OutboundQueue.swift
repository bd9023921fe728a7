import DequeModule

/// Queues a connection's frames while its socket is full. Frames keep their write order, and each class has a byte
/// limit. A pure core that never makes a writer wait.
///
/// A long message is sent in parts. After each part, the remainder counts as newly written, so waiting frames get a
/// turn between parts. Other long messages are the exception: they wait until this one is complete.
package struct OutboundQueue: Sendable {
    package enum Outcome: Sendable {
        case taken
        /// There was no room. For a replication frame, this ends the connection.
        case full
        /// The frame was queued, and these older ones were dropped to make room.
        case dropped([Frame])
    }

    /// A frame and its position in the write order across all classes.
    private struct Entry: Sendable {
        var number: UInt64
        let frame: Frame
        /// The payload bytes already sent in parts.
        var sent = 0
    }

    private struct Lane: Sendable {
        var entries: Deque<Entry> = []
        var bytes = 0
        /// The part of `bytes` that belongs to long messages.
        var longBytes = 0
    }

    private var link = Lane()
    private var gossip = Lane()
    private var request = Lane()
    private var publish = Lane()
    private var replication = Lane()
    private var transfer = Lane()
    private var lastNumber: UInt64 = 0
    /// The class whose first message is partly sent.
    private var cutClass: FrameClass?

    package init() {}

    /// The byte limit for a class, including headers. Long messages have a separate limit, so that one of them does not
    /// crowd out other frames.
    package static func bytesMax(_ frameClass: FrameClass) -> Int {
        switch frameClass {
        // A handful of frames of 16 bytes, HELLO, and one long PING.
        case .link: .max
        case .gossip: 256 << 10
        case .request, .publish: 4 << 20
        case .replication, .transfer: 16 << 20
        }
    }

    /// The byte limit for the long messages of a class.
    package static func longBytesMax(_ frameClass: FrameClass) -> Int {
        switch frameClass {
        case .link, .gossip: 0
        case .request, .publish: Frame.messageMax + FrameCodec.headerSize
        // Two values of the maximum size must not cause a follower to be dropped.
        case .replication, .transfer: 2 * (Frame.messageMax + FrameCodec.headerSize)
        }
    }

    package var isEmpty: Bool { bytes == 0 }

    package var bytes: Int {
        link.bytes + gossip.bytes + request.bytes + publish.bytes + replication.bytes + transfer.bytes
    }

    private subscript(frameClass: FrameClass) -> Lane {
        get {
            switch frameClass {
            case .link: link
            case .gossip: gossip
            case .request: request
            case .publish: publish
            case .replication: replication
            case .transfer: transfer
            }
        }
        _modify {
            switch frameClass {
            case .link: yield &link
            case .gossip: yield &gossip
            case .request: yield &request
            case .publish: yield &publish
            case .replication: yield &replication
            case .transfer: yield &transfer
            }
        }
    }

    package mutating func append(_ frame: Frame, _ frameClass: FrameClass) -> Outcome {
        precondition(!frame.isLong || Self.longBytesMax(frameClass) > 0, "a long message of \(frameClass)")
        var dropped: [Frame] = []
        while !hasRoom(for: frame, frameClass) {
            guard frameClass == .gossip, let oldest = removeFirst(of: .gossip) else { return .full }
            dropped.append(oldest)
        }
        lastNumber += 1
        self[frameClass].entries.append(Entry(number: lastNumber, frame: frame))
        self[frameClass].bytes += frame.size
        if frame.isLong { self[frameClass].longBytes += frame.size }
        return dropped.isEmpty ? .taken : .dropped(dropped)
    }

    private func hasRoom(for frame: Frame, _ frameClass: FrameClass) -> Bool {
        let lane = self[frameClass]
        return frame.isLong
            ? frame.size <= Self.longBytesMax(frameClass) - lane.longBytes
            : frame.size <= Self.bytesMax(frameClass) - (lane.bytes - lane.longBytes)
    }

    /// The frame that was written first, or the next part of it.
    package mutating func next() -> Frame? {
        var first: (entry: Entry, frameClass: FrameClass)?
        for frameClass in FrameClass.allCases {
            guard let entry = self[frameClass].entries.first else { continue }
            if let cutClass, cutClass != frameClass, entry.frame.isLong { continue }
            if let known = first, known.entry.number < entry.number { continue }
            first = (entry, frameClass)
        }
        guard let first else { return nil }
        return first.entry.frame.isLong
            ? cut(first.entry, of: first.frameClass) : removeFirst(of: first.frameClass)
    }

    /// Takes the next part of the first message in a class.
    private mutating func cut(_ entry: Entry, of frameClass: FrameClass) -> Frame {
        let frame = entry.frame
        let end = min(entry.sent + Frame.partMax, frame.payload.count)
        let isLast = end == frame.payload.count
        let leaving = isLast ? frame.size - entry.sent : end - entry.sent
        self[frameClass].bytes -= leaving
        self[frameClass].longBytes -= leaving
        if isLast {
            cutClass = nil
            self[frameClass].entries.removeFirst()
        } else {
            cutClass = frameClass
            lastNumber += 1
            self[frameClass].entries[0] = Entry(number: lastNumber, frame: frame, sent: end)
        }
        return Frame(
            type: frame.type, flags: isLast ? Frame.lastPart : Frame.part, stream: frame.stream,
            payload: Array(frame.payload[entry.sent..<end]))
    }

    private mutating func removeFirst(of frameClass: FrameClass) -> Frame? {
        guard let entry = self[frameClass].entries.popFirst() else { return nil }
        self[frameClass].bytes -= entry.frame.size
        return entry.frame
    }
}
