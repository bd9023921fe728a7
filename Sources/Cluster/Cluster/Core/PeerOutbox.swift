/// Collects the messages of one turn in frames, because each frame costs both ends a step. Messages are encoded
/// straight into the frame that is open for their peer, and keep their order on each link.
package struct PeerOutbox: Sendable {
    /// A longer message gets a frame of its own.
    package static let sharedMax = 32 << 10
    /// A frame is closed at this size, so that one more message never takes it past the limit of the control link.
    private static let fullSize = 28 << 10

    private struct OpenFrame: Sendable {
        let peer: NodeID
        var writer = WireWriter(capacity: 1_000)
    }

    private let type: FrameType
    private let linkForLong: LinkKind
    private var open: [OpenFrame] = []
    private var closed: [PeerMessage] = []

    /// - Parameter linkForLong: `bulk` if short messages may overtake long ones.
    package init(_ type: FrameType, linkForLong: LinkKind) {
        self.type = type
        self.linkForLong = linkForLong
    }

    package var isEmpty: Bool { open.isEmpty && closed.isEmpty }

    package mutating func append(to peer: NodeID, _ write: (inout WireWriter) -> Void) {
        let index = open.firstIndex { $0.peer == peer } ?? open.count
        if index == open.count { open.append(OpenFrame(peer: peer)) }
        let start = open[index].writer.bytes.count
        write(&open[index].writer)
        if open[index].writer.bytes.count >= Self.fullSize { close(index, lastMessageAt: start) }
    }

    /// Adds a message that shares no frame.
    package mutating func append(_ message: PeerMessage) {
        if let index = open.firstIndex(where: { $0.peer == message.to }) { close(index) }
        closed.append(message)
    }

    package mutating func drainMessages() -> [PeerMessage] {
        for frame in open { closed.append(PeerMessage(type, frame.writer.bytes, to: frame.peer)) }
        open.removeAll(keepingCapacity: true)
        defer { closed = [] }
        return closed
    }

    private mutating func close(_ index: Int, lastMessageAt start: Int? = nil) {
        var frame = open.remove(at: index)
        guard let start, frame.writer.bytes.count - start > Self.sharedMax else {
            return closed.append(PeerMessage(type, frame.writer.bytes, to: frame.peer))
        }
        if start > 0 {
            closed.append(PeerMessage(type, Array(frame.writer.bytes[..<start]), to: frame.peer))
            frame.writer.removeFirst(start)
        }
        closed.append(PeerMessage(type, frame.writer.bytes, to: frame.peer, over: linkForLong))
    }
}
