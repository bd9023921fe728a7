import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct ForwardCodecTests {
    enum Sample: Equatable {
        case request(ForwardNumber, RequestHead, ForwardedWork.Kind, [UInt8])
        case answer(ForwardNumber, ForwardResult)

        var bytes: [UInt8] {
            var writer = WireWriter()
            switch self {
            case .request(let number, let head, let kind, let work):
                ForwardCodec.write(number, head, kind, to: &writer) { $0.append(raw: work) }
            case .answer(let number, let result): ForwardCodec.write(number, result, to: &writer)
            }
            return writer.bytes
        }

        static func all(in payload: [UInt8]) throws -> [Sample] {
            try ForwardCodec.decode(payload.span).map { message in
                let (number, content) = (message.number, Array(payload[message.content]))
                return switch message.body {
                case .request(let head, let kind): .request(number, head, kind, content)
                case .done(let holding, let wanted, let isPartial, let isUnlogged):
                    .answer(
                        number,
                        .done(
                            WorkOutcome(
                                bytes: content, holding: holding, wanted: wanted, isPartial: isPartial,
                                isUnlogged: isUnlogged)))
                case .reroute: .answer(number, .reroute)
                case .early: .answer(number, .early)
                case .refused(let refusal): .answer(number, .refused(refusal))
                }
            }
        }
    }

    static func request(
        _ count: UInt64, acks: UInt8? = nil, isRead: Bool = false, kind: ForwardedWork.Kind = .commands,
        hops: UInt8 = 2, after: RequestHead.Predecessor? = nil, patience: Interval = 0, isOnlyTry: Bool = false,
        _ bytes: [UInt8] = [1, 2, 3]
    ) -> Sample {
        var head = RequestHead(
            partition: PartitionID(rawValue: 1_023), id: WriteID(high: .max, low: count), issuedAt: 1_700_000_000_000,
            deadline: 1_700_000_005_000, isRead: isRead, acks: acks, hops: hops)
        head.after = after
        head.patience = patience
        head.isOnlyTry = isOnlyTry
        return .request(ForwardNumber(loop: 3, count: count), head, kind, bytes)
    }

    static func answer(_ count: UInt64, _ result: ForwardResult) -> Sample {
        .answer(ForwardNumber(loop: 65_535, count: count), result)
    }

    private static let predecessor = RequestHead.Predecessor(id: WriteID(high: 1, low: 2), issuedAt: 3, deadline: 4)
    private static let patient = [request(10, patience: 60_000), request(11, after: predecessor, patience: 1)]

    private static let onlyTries = [
        request(12, isOnlyTry: true), request(13, patience: 1, isOnlyTry: true),
        answer(12, .done(WorkOutcome(bytes: [1], isUnlogged: true))),
    ]

    static let messages = patient + onlyTries + others

    private static let others: [Sample] =
        ForwardedWork.Kind.allCases.map { request(1, kind: $0) }
        + [request(2, acks: 0), request(3, acks: 4, isRead: true, []), request(1 << 48 - 1)]
        + ForwardRefusal.allCases.map { answer(4, .refused($0)) }
        + [
            request(8, after: predecessor),
            answer(9, .early), answer(5, .reroute), answer(6, .done(WorkOutcome(bytes: []))),
            answer(7, .done(WorkOutcome(bytes: [9], holding: 3, wanted: 4, isPartial: true))),
        ]

    @Test(arguments: messages) func messageIsReadAsItWasWritten(_ message: Sample) throws {
        #expect(try Sample.all(in: message.bytes) == [message])
    }

    @Test func manyMessagesAreReadInTheirOrder() throws {
        let payload = Self.messages.flatMap(\.bytes)
        #expect(try Sample.all(in: payload) == Self.messages)
        #expect(try ForwardCodec.decode(payload.span).map { Array(payload[$0.range]) } == Self.messages.map(\.bytes))
    }

    @Test(arguments: messages.map(\.bytes)) func everyPrefixOfAMessageIsRefused(_ bytes: [UInt8]) {
        for length in 1..<bytes.count {
            #expect(throws: WireError.self) { try Sample.all(in: Array(bytes.prefix(length))) }
        }
    }

    @Test(arguments: messages) func alteredBytesThatDecodeAreEncodedIdentically(_ message: Sample) {
        let bytes = message.bytes
        var random = SeededRandom(seed: UInt64(bytes.count))
        for index in bytes.indices {
            var altered = bytes
            altered[index] ^= UInt8.random(in: 1...255, using: &random)
            guard let read = try? Sample.all(in: altered) else { continue }
            #expect(read.flatMap { $0.bytes } == altered)
        }
    }

    @Test(arguments: [0, 3, 255] as [UInt8]) func anInvalidHopCountIsRejected(hops: UInt8) {
        #expect(throws: WireError.invalid) { try Sample.all(in: Self.request(1, hops: hops).bytes) }
    }
}
