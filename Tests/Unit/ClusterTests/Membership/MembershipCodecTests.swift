import Cluster
import TestSupport
import Testing

struct MembershipCodecTests {
    private static let peer = PeerIdentity(
        id: NodeID("node-2")!, uid: NodeUID(high: 0x0123_4567_89ab_cdef, low: 5), boot: BootID(rawValue: 77 << 16))
    private static let claims = [
        MemberClaim(identity: peer, incarnation: Incarnation(rawValue: 9), state: .alive),
        MemberClaim(
            identity: peer, incarnation: Incarnation(rawValue: 10), state: .suspect,
            accusers: [
                .init(id: NodeID("a")!, wasRefused: true),
                .init(id: NodeID(String(repeating: "z", count: 32))!, wasRefused: false),
            ]),
        MemberClaim(identity: peer, incarnation: .highest, state: .left),
    ]
    private static let version = RosterVersion(generation: Roster.generationMax, hash: .max)
    private static let held = MembershipMessage.HeldView(state: .unreachable, incarnation: .none)

    static let messages: [MembershipMessage] = [
        .heartbeat(
            .init(
                sequence: 3, incarnation: Incarnation(rawValue: 8), lag: 17,
                payload: HeartbeatPayload(clock: 1 << 60, roster: version, epoch: 1 << 52), held: held,
                wantsAnswer: true,
                claims: claims)),
        .heartbeat(
            .init(
                sequence: .max, incarnation: .highest, state: .left,
                payload: HeartbeatPayload(
                    clock: 0, roster: RosterVersion(generation: 0, hash: 0), epoch: 0, ahead: [NodeID("n3")!]),
                held: .init(state: .alive, incarnation: .highest))),
        .relay(.init(step: .ask, origin: NodeID("n1")!, target: NodeID("node-2")!, askedAt: 4, held: held)),
        .relay(
            .init(
                step: .result, origin: NodeID("n1")!, target: NodeID("node-2")!, askedAt: 4, held: held,
                claim: claims[0])),
        .exchange(viewHash: 0xfedc_ba98_7654_3210),
        .state(.init(claims: claims, wantsReturn: true)),
        .state(.init(claims: [], wantsReturn: false)),
        .roster(.want(version, part: 31)),
        .roster(.part(version, part: 0, of: 2, text: Array("{\"cluster\"".utf8))),
        .departing(
            .init(
                node: RosterNode(
                    id: peer.id, host: "10.0.0.2", peer: 7_400, http: 8_080, resp: 6_380, zone: "b", weight: 2.5),
                timeLeft: 600_000, claim: claims[0])),
    ]

    @Test(arguments: messages) func messageIsReadAsItWasWritten(_ message: MembershipMessage) throws {
        #expect(try MembershipCodec.decode(MembershipCodec.encode(message).span) == message)
    }

    @Test(arguments: messages) func everyPrefixOfAMessageIsRefused(_ message: MembershipMessage) {
        let bytes = MembershipCodec.encode(message)
        // The text of a roster ends with the frame, so its prefixes are texts too.
        let start = if case .roster(.part) = message { 17 } else { bytes.count }
        for length in 0..<start {
            #expect(throws: WireError.self) { try MembershipCodec.decode(bytes.span.extracting(0..<length)) }
        }
    }

    @Test(arguments: messages) func trailingBytesAreRejected(_ message: MembershipMessage) {
        switch message {
        case .roster(.part), .departing: return  // Their text goes to the end of the frame.
        default: break
        }
        let bytes = MembershipCodec.encode(message) + [0]
        #expect(throws: WireError.trailing) { try MembershipCodec.decode(bytes.span) }
    }

    /// Each message has one encoding, so any bytes that decode must re-encode identically.
    @Test(.optimisedOnly) func garbageIsRefusedOrReadAsWhatItSays() {
        var random = SeededRandom(seed: 2026)
        var read = 0
        for _ in 0..<40_000 {
            var bytes = MembershipCodec.encode(Self.messages.randomElement(using: &random)!)
            for _ in 0..<Int.random(in: 1...4, using: &random) {
                bytes[Int.random(in: 0..<bytes.count, using: &random)] = UInt8.random(in: .min ... .max, using: &random)
            }
            guard let message = try? MembershipCodec.decode(bytes.span) else { continue }
            read += 1
            #expect(MembershipCodec.encode(message) == bytes)
        }
        #expect(read > 1_000)
        for length in 0..<400 {
            let bytes = (0..<length).map { _ in UInt8.random(in: .min ... .max, using: &random) }
            guard let message = try? MembershipCodec.decode(bytes.span) else { continue }
            #expect(MembershipCodec.encode(message) == bytes)
        }
    }

    struct Wrong: Sendable {
        let index: Int
        let byte: UInt8
        let failure: WireError
    }

    /// The first message of all, with one byte changed.
    @Test(arguments: [
        Wrong(index: 0, byte: 6, failure: .invalid), Wrong(index: 17, byte: 2, failure: .invalid),
        Wrong(index: 16, byte: 0xff, failure: .invalid), Wrong(index: 58, byte: 33, failure: .invalid),
        Wrong(index: 59, byte: 4, failure: .invalid),
        Wrong(index: 68, byte: 2, failure: .invalid), Wrong(index: 69, byte: 65, failure: .tooLong),
        Wrong(index: 71, byte: 0, failure: .invalid), Wrong(index: 71, byte: 33, failure: .invalid),
        Wrong(index: 72, byte: UInt8(ascii: "N"), failure: .invalid),
    ])
    func wrongByteHasItsError(_ wrong: Wrong) {
        var bytes = MembershipCodec.encode(Self.messages[0])
        bytes[wrong.index] = wrong.byte
        #expect(throws: wrong.failure) { try MembershipCodec.decode(bytes.span) }
    }

    /// In a claim, of the sender itself, and of how the receiver is held.
    @Test func incarnationBeyondTheHighestIsRefused() {
        let beyond = Incarnation(rawValue: Incarnation.highest.rawValue + 1)
        func heartbeat(_ own: Incarnation, held: Incarnation) -> MembershipMessage {
            .heartbeat(
                .init(
                    sequence: 1, incarnation: own, payload: HeartbeatPayload(clock: 0, roster: Self.version, epoch: 0),
                    held: .init(state: .suspect, incarnation: held)))
        }
        let claim = MemberClaim(identity: Self.peer, incarnation: beyond, state: .suspect)
        for message in [
            heartbeat(beyond, held: .highest), heartbeat(.highest, held: beyond),
            .state(.init(claims: [claim], wantsReturn: false)),
        ] {
            #expect(throws: WireError.invalid) { try MembershipCodec.decode(MembershipCodec.encode(message).span) }
        }
        #expect(Incarnation.highest.next == .highest)
    }

    @Test func stateOfTheMostMembersFitsAFrame() {
        let id = NodeID(String(repeating: "n", count: NodeID.lengthMax))!
        let claim = MemberClaim(
            identity: PeerIdentity(id: id, uid: Self.peer.uid, boot: Self.peer.boot), incarnation: .highest,
            state: .suspect,
            accusers: Array(repeating: .init(id: id, wasRefused: true), count: MemberClaim.accusersMax))
        let count = MembershipMessage.MembershipState.claimsMax
        let bytes = MembershipCodec.encode(
            .state(.init(claims: Array(repeating: claim, count: count), wantsReturn: true)))
        #expect(bytes.count <= MembershipCodec.bytesMax)
    }
}
