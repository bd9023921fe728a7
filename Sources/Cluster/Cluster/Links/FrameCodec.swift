package import Reactor

/// A framing error in a peer's bytes. It closes the connection, because later frames cannot be delimited.
package enum FrameError: Error, Hashable, Sendable {
    /// The payload length, in bytes, exceeds the limit.
    case tooLong(Int)
    case unknownType(UInt8)
    /// A reserved field or flag is not zero.
    case reserved
    case checksum
    /// A stream that does not begin with HELLO.
    case noHello
    /// A part that does not belong to the message before it.
    case strayPart
}

/// The wire format of a frame:
///
///     0   UInt32   length of the payload
///     4   UInt8    type
///     5   UInt8    flags
///     6   UInt16   zero
///     8   UInt32   stream
///     12  UInt32   checksum
///     16           payload
///
/// Numbers are little-endian. The checksum is the lower half of XXH3 over the payload, seeded with XXH3 over the first
/// 12 bytes. So it covers the whole frame, and neither side has to copy header and payload into one buffer. It detects
/// corruption in memory or on the wire; TLS protects against tampering.
package enum FrameCodec {
    package static let headerSize = 16
    private static let checkedSize = 12

    package static func append(_ frame: Frame, to output: OutputBuffer) {
        let header = header(of: frame)
        output.append(header.span)
        output.append(frame.payload)
    }

    package static func encode(_ frame: Frame) -> [UInt8] {
        let header = header(of: frame)
        return Array(span: header.span) + frame.payload
    }

    private static func header(of frame: Frame) -> InlineArray<16, UInt8> {
        var numbers = WireNumbers()
        numbers.append(UInt32(frame.payload.count))
        numbers.append(frame.type.rawValue)
        numbers.append(frame.flags)
        numbers.append(UInt16(0))
        numbers.append(frame.stream)
        let checked = numbers.bytes
        numbers.append(checksum(header: checked.span, payload: frame.payload.span))
        return InlineArray { numbers.bytes[$0] }
    }

    fileprivate static func checksum(header: Span<UInt8>, payload: Span<UInt8>) -> UInt32 {
        let seed = XXH3.hash(header.extracting(first: checkedSize), seed: 0)
        return UInt32(truncatingIfNeeded: XXH3.hash(payload, seed: seed))
    }
}

/// Splits a stream into frames and reassembles messages sent in parts. Any input, in any pieces, yields frames or a
/// error. An error is final.
///
/// The decoder buffers at most one incomplete message and one incomplete frame, plus the last appended piece. The first
/// frame must be a short HELLO, whose link kind sets the limit for the rest, so an unauthenticated sender can make it
/// buffer very little.
package struct FrameDecoder: Sendable {
    private var bytes: [UInt8] = []
    private var start = 0
    /// Nil until HELLO arrives.
    private var kind: LinkKind?
    private var failure: FrameError?
    /// The parts of a split message received so far. `joinedType` is nil if there are none.
    private var joined: [UInt8] = []
    private var joinedType: FrameType?

    /// The size limit of HELLO's payload, in bytes.
    package static let helloMax = 512

    package init() {}

    /// The bytes buffered for an incomplete frame and an incomplete message.
    package var pendingCount: Int { bytes.count - start + joined.count }

    package mutating func append(_ more: Span<UInt8>) {
        guard failure == nil else { return }
        if start > 0 {
            bytes.removeFirst(start)
            start = 0
        }
        bytes.append(span: more)
    }

    /// Returns the next frame, or nil if it has not fully arrived.
    package mutating func next() throws(FrameError) -> Frame? {
        if let failure { throw failure }
        do {
            while let (frame, opened) = try parseFrame() {
                kind = kind ?? opened
                start += frame.size
                if start == bytes.count { clearBuffer(keepingCapacity: true) }
                if let whole = try joinParts(frame) { return whole }
            }
            return nil
        } catch {
            failure = error
            clearBuffer(keepingCapacity: false)
            joined = []
            throw error
        }
    }

    /// Returns the frame itself or the message that it completes, or nil if more parts will follow.
    private mutating func joinParts(_ frame: Frame) throws(FrameError) -> Frame? {
        guard frame.type.mayBeCut, frame.flags != 0 else { return frame }
        guard frame.flags == Frame.part || frame.flags == Frame.lastPart else { throw .reserved }
        let isLast = frame.flags == Frame.lastPart
        guard joinedType == frame.type || (joinedType == nil && !isLast), !frame.payload.isEmpty else {
            throw .strayPart
        }
        guard joined.count + frame.payload.count <= Frame.messageMax else {
            throw .tooLong(joined.count + frame.payload.count)
        }
        joinedType = frame.type
        joined += frame.payload
        guard isLast else { return nil }
        defer {
            joined = []
            joinedType = nil
        }
        return Frame(type: frame.type, stream: frame.stream, payload: joined)
    }

    private mutating func clearBuffer(keepingCapacity: Bool) {
        bytes.removeAll(keepingCapacity: keepingCapacity)
        start = 0
    }

    /// The first frame in the buffer, and the kind of link that it opens.
    private func parseFrame() throws(FrameError) -> (Frame, LinkKind?)? {
        let waiting = bytes.span.extracting(start..<bytes.count)
        guard waiting.count >= FrameCodec.headerSize else { return nil }
        // Check the header before the payload arrives, or an unauthenticated sender could make this node buffer a
        // megabyte.
        let length = Int(Self.number(waiting, at: 0))
        guard let type = FrameType(rawValue: waiting[4]) else { throw .unknownType(waiting[4]) }
        guard waiting[6] == 0, waiting[7] == 0 else { throw .reserved }
        let opened = try openedKind(type, flags: waiting[5])
        guard length <= (kind?.payloadMax ?? Self.helloMax) else { throw .tooLong(length) }
        let size = FrameCodec.headerSize + length
        guard waiting.count >= size else { return nil }
        let payload = waiting.extracting(FrameCodec.headerSize..<size)
        guard FrameCodec.checksum(header: waiting, payload: payload) == Self.number(waiting, at: 12) else {
            throw .checksum
        }
        let frame = Frame(
            type: type, flags: waiting[5], stream: Self.number(waiting, at: 8), payload: Array(span: payload))
        return (frame, opened)
    }

    /// The kind of link that a first frame opens; GOODBYE may stand in place of HELLO, as a refusal.
    private func openedKind(_ type: FrameType, flags: UInt8) throws(FrameError) -> LinkKind? {
        guard kind == nil else { return nil }
        switch type {
        case .hello:
            guard let opened = Hello.kind(flags: flags) else { throw .reserved }
            return opened
        case .goodbye: return nil
        case .ping, .pong, .membership, .request, .response, .cancel, .replication, .records, .exchange, .state, .tags,
            .publish, .jobs:
            throw .noHello
        }
    }

    private static func number(_ bytes: Span<UInt8>, at index: Int) -> UInt32 {
        UInt32(bytes[index]) | UInt32(bytes[index + 1]) << 8 | UInt32(bytes[index + 2]) << 16
            | UInt32(bytes[index + 3]) << 24
    }
}
