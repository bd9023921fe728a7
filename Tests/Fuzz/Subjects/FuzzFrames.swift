import Cluster
import Reactor

// Feeds one input to the decoders of the peer port: as a stream that somebody sends, and as frames whose lengths and
// checksums are right, so that what is in them is read too. Traps if a stream decodes otherwise in pieces than as a
// whole, if a decoder keeps more than it may, or if HELLO or a message of membership is not what its bytes say. The
// sanitizers watch everything else.

/// A decoder's output so far.
private struct Outcome: Equatable {
    var frames: [Frame] = []
    var failure: FrameError?
}

private func decode(_ bytes: [UInt8], cuts: [Int]) -> Outcome {
    var decoder = FrameDecoder()
    var outcome = Outcome()
    var position = 0
    do throws(FrameError) {
        for cut in cuts + [bytes.count] {
            decoder.append(bytes.span.extracting(position..<cut))
            position = cut
            while let frame = try decoder.next() { outcome.frames.append(frame) }
            check(
                decoder.pendingCount < FrameCodec.headerSize + LinkKind.bulk.payloadMax + Frame.messageMax)
        }
    } catch {
        outcome.failure = error
        check(decoder.pendingCount == 0)
    }
    return outcome
}

/// Where the pieces end: after as many bytes as the input's own last bytes say.
private func cuts(of count: Int, _ source: [UInt8]) -> [Int] {
    var cuts: [Int] = []
    var position = 0
    for step in source.reversed() {
        position += Int(step) % 37
        guard position < count else { break }
        cuts.append(position)
    }
    return cuts
}

/// The input as frames: type, flags, length, so many bytes, and again. Flags of a part only half the time, lest the
/// first of them end most streams.
private func frames(_ source: [UInt8]) -> [Frame] {
    var frames: [Frame] = []
    var index = 0
    while index + 3 <= source.count {
        let type = FrameType.allCases[Int(source[index]) % FrameType.allCases.count]
        let end = min(index + 3 + Int(source[index + 2]), source.count)
        let isWhole = type.mayBeCut && source[index + 1] & 4 == 0
        frames.append(
            Frame(
                type: type, flags: isWhole ? 0 : source[index + 1] & (type.mayBeCut ? 3 : 255),
                stream: UInt32(source[index]) << 20,
                payload: Array(source[(index + 3)..<end])))
        index = end
    }
    return frames
}

/// The expected decoder output for valid frames, with the parts of each message joined.
private func join(_ frames: [Frame]) -> [Frame] {
    var whole: [Frame] = []
    var parts: [UInt8] = []
    for frame in frames {
        guard frame.type.mayBeCut, frame.flags != 0 else {
            whole.append(frame)
            continue
        }
        parts += frame.payload
        guard frame.flags == 3 else { continue }
        whole.append(Frame(type: frame.type, stream: frame.stream, payload: parts))
        parts = []
    }
    return whole
}

/// Decodes a frame's payload as its receivers would.
private func read(_ frame: Frame) {
    if let hello = try? Hello(frame) {
        let again = hello.frame
        check(frame.payload.starts(with: again.payload) && again.flags == frame.flags, "\(hello)")
    }
    if let message = try? MembershipCodec.decode(frame.payload.span) {
        let again = MembershipCodec.encode(message)
        check((try? MembershipCodec.decode(again.span)) == message, "\(message)")
    }
    _ = GoodbyeReason(frame)
}

struct FuzzFrames: FuzzSubject {
    static let name = "frames"

    func run(_ source: [UInt8]) -> Bool {
        let raw = decode(source, cuts: [])
        check(raw == decode(source, cuts: cuts(of: source.count, source)), "\(raw)")
        let built = frames(source)
        for frame in built { read(frame) }
        let bytes = built.flatMap(FrameCodec.encode)
        let whole = decode(bytes, cuts: [])
        check(whole == decode(bytes, cuts: cuts(of: bytes.count, source)), "\(whole)")
        let joined = join(built)
        check(whole.frames == Array(joined.prefix(whole.frames.count)), "\(whole)")
        check(whole.failure != nil || whole.frames.count == joined.count, "\(whole)")
        return whole.failure == nil && !whole.frames.isEmpty
    }
}
