import Cluster
import Replication
import Testing

struct TagMessageTests {
    private static let messages: [TagMessage] = [
        .ask(round: 7, first: 255, TagDigest(floor: 9, words: (0..<256).map { $0 &* 0x0123_4567_89ab_cdef })),
        .told(round: .max, TagExcerpt(next: 256, floor: 1 << 60, stamps: [])),
        .told(
            round: 0, TagExcerpt(next: 1, floor: 0, stamps: [TagStamp(tag: .max, time: 5), TagStamp(tag: 1, time: 2)])),
    ]

    @Test func messagesComeAsTheyWent() throws {
        for message in Self.messages {
            let bytes = message.encoded()
            #expect(try TagMessage(decoding: bytes.span) == message)
        }
    }

    @Test func noPartOfAMessageIsOne() {
        for message in Self.messages {
            let bytes = message.encoded()
            for part in (0..<bytes.count).map({ Array(bytes.prefix($0)) }) + [bytes + [0]] {
                #expect(throws: WireError.self) { _ = try TagMessage(decoding: part.span) }
            }
        }
    }
}
