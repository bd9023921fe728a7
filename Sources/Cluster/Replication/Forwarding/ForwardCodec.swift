package import Cluster
import Reactor

/// One message in a frame of type `exchange`. Its bytes stay in the frame's payload.
package struct ForwardMessage: Hashable, Sendable {
    package enum Body: Hashable, Sendable {
        /// `content` is the work.
        case request(RequestHead, ForwardedWork.Kind)
        /// `content` is the outcome.
        case done(holding: UInt8, wanted: UInt8, isPartial: Bool, isUnlogged: Bool)
        case reroute
        case early
        case refused(ForwardRefusal)
    }

    package let number: ForwardNumber
    package var body: Body
    /// The position of the whole message in the payload.
    package let range: Range<Int>
    /// The position of the work or the outcome, at the end of `range`. Empty for other messages.
    package let content: Range<Int>
}

/// Encodes forwarded requests and their answers; docs/internals/peer-protocol.md has the layout. A frame holds any
/// number of them.
///
/// Decoding never traps: any input yields messages or an error.
package enum ForwardCodec {
    /// The most bytes that a request or an answer carries: the largest value, plus room for the data around it.
    package static let bodyMax = 64 << 20 | 32 << 10

    private enum Kind: UInt8 {
        case request = 1
        case done = 2
        case reroute = 3
        case refused = 4
        // From version 9 of the peer protocol on.
        case orderedRequest = 5
        case early = 6
        // From version 15 on.
        case patientRequest = 7
        // From version 16 on.
        case onlyTry = 8
        case doneUnlogged = 9
    }

    // MARK: Writing

    package static func write(
        _ number: ForwardNumber, _ head: RequestHead, _ kind: ForwardedWork.Kind, to writer: inout WireWriter,
        work: (inout WireWriter) -> Void
    ) {
        let shortForm = head.after == nil ? Kind.request : .orderedRequest
        let form = head.isOnlyTry ? .onlyTry : head.patience > .zero ? .patientRequest : shortForm
        writer.appendNumbers {
            $0.append(form.rawValue)
            $0.append(number.rawValue)
            guard form != shortForm else { return }
            $0.append(UInt32(clamping: head.patience.milliseconds))
            $0.append(head.after != nil)
        }
        if let after = head.after {
            writer.appendNumbers {
                $0.append(after.id.high)
                $0.append(after.id.low)
                $0.append(after.issuedAt)
                $0.append(after.deadline)
            }
        }
        writer.appendNumbers {
            $0.append(head.partition.rawValue)
            $0.append(head.id.high)
            $0.append(head.id.low)
            $0.append(head.issuedAt)
            $0.append(head.deadline)
            $0.append(head.isRead)
            $0.append(head.acks != nil)
            if let acks = head.acks { $0.append(acks) }
            $0.append(head.hops)
            $0.append(kind.rawValue)
            $0.append(UInt32(0))
        }
        let start = writer.bytes.count
        work(&writer)
        writer.setLength(before: start)
    }

    package static func write(_ number: ForwardNumber, _ result: ForwardResult, to writer: inout WireWriter) {
        switch result {
        case .done(let outcome): write(number, done: outcome, to: &writer) { $0.append(raw: outcome.bytes) }
        case .reroute:
            writer.append(Kind.reroute.rawValue)
            writer.append(number.rawValue)
        case .early:
            writer.append(Kind.early.rawValue)
            writer.append(number.rawValue)
        case .refused(let refusal):
            writer.append(Kind.refused.rawValue)
            writer.append(number.rawValue)
            writer.append(refusal.rawValue)
        }
    }

    /// Takes the outcome's bytes from `content`, in place of `outcome.bytes`.
    static func write(
        _ number: ForwardNumber, done outcome: WorkOutcome, to writer: inout WireWriter,
        content: (inout WireWriter) -> Void
    ) {
        writer.appendNumbers {
            $0.append((outcome.isUnlogged ? Kind.doneUnlogged : .done).rawValue)
            $0.append(number.rawValue)
            $0.append(outcome.holding)
            $0.append(outcome.wanted)
            $0.append(outcome.isPartial)
            $0.append(UInt32(0))
        }
        let start = writer.bytes.count
        content(&writer)
        writer.setLength(before: start)
    }

    // MARK: Reading

    package static func decode(_ payload: Span<UInt8>) throws(WireError) -> [ForwardMessage] {
        var reader = WireReader(payload)
        var messages: [ForwardMessage] = []
        messages.reserveCapacity(min(payload.count / 24 + 1, 32))
        while reader.remaining > 0 {
            let start = payload.count - reader.remaining
            let kind = try reader.word(Kind.self)
            let number = ForwardNumber(rawValue: try reader.number())
            let (body, length) = try body(kind, &reader)
            let end = payload.count - reader.remaining
            messages.append(
                ForwardMessage(number: number, body: body, range: start..<end, content: end - length..<end))
        }
        return messages
    }

    private static func body(
        _ kind: Kind, _ reader: inout WireReader
    ) throws(WireError) -> (ForwardMessage.Body, contentLength: Int) {
        switch kind {
        case .request, .orderedRequest, .patientRequest, .onlyTry:
            let isLongForm = kind == .patientRequest || kind == .onlyTry
            let patience = isLongForm ? try reader.number(UInt32.self) : 0
            guard patience > 0 || kind != .patientRequest else { throw .invalid }
            let isOrdered = isLongForm ? try reader.flag() : kind == .orderedRequest
            let after = isOrdered ? try predecessor(&reader) : nil
            var head = try head(&reader)
            head.after = after
            head.isOnlyTry = kind == .onlyTry
            head.patience = .milliseconds(UInt64(patience))
            return (.request(head, try reader.word()), try content(&reader).count)
        case .done, .doneUnlogged:
            let holding = try reader.number(UInt8.self)
            let wanted = try reader.number(UInt8.self)
            let done = ForwardMessage.Body.done(
                holding: holding, wanted: wanted, isPartial: try reader.flag(), isUnlogged: kind == .doneUnlogged)
            return (done, try content(&reader).count)
        case .reroute: return (.reroute, 0)
        case .early: return (.early, 0)
        case .refused: return (.refused(try reader.word()), 0)
        }
    }

    /// Reads a time in milliseconds. The bound keeps later arithmetic on it from overflowing.
    private static func time(_ reader: inout WireReader) throws(WireError) -> WallTime {
        let time = try reader.time()
        guard time < .hybridEnd else { throw .invalid }
        return time
    }

    private static func predecessor(_ reader: inout WireReader) throws(WireError) -> RequestHead.Predecessor {
        RequestHead.Predecessor(
            id: WriteID(high: try reader.number(), low: try reader.number()), issuedAt: try time(&reader),
            deadline: try time(&reader))
    }

    private static func head(_ reader: inout WireReader) throws(WireError) -> RequestHead {
        let partition = try reader.number(UInt16.self)
        guard PartitionID.exists(Int(partition)) else { throw .invalid }
        let high = try reader.number(UInt64.self)
        let id = WriteID(high: high, low: try reader.number())
        let issuedAt = try time(&reader)
        let deadline = try time(&reader)
        let isRead = try reader.flag()
        let acks: UInt8? = try reader.flag() ? try reader.number() : nil
        let hops = try reader.number(UInt8.self)
        guard hops > 0, Int(hops) <= PartitionReplica.hopsMax else { throw .invalid }
        return RequestHead(
            partition: PartitionID(rawValue: partition), id: id, issuedAt: issuedAt, deadline: deadline,
            isRead: isRead, acks: acks, hops: hops)
    }

    @_lifetime(copy reader)
    private static func content(_ reader: inout WireReader) throws(WireError) -> Span<UInt8> {
        let count = Int(try reader.number(UInt32.self))
        guard count <= bodyMax else { throw .tooLong }
        return try reader.span(count)
    }
}
