import Testing

@testable import Reactor

struct RESPPeekTests {
    private let pipeline = Array(
        "*2\r\n$3\r\nGET\r\n$1\r\na\r\n*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nDEL\r\n$2\r\nbc\r\n".utf8)

    private func peek(_ bytes: [UInt8], countMax: Int = 32, at position: (Span<UInt8>) -> Int = { _ in 1 }) -> (
        words: [[UInt8]], end: Int
    ) {
        var words: [[UInt8]] = []
        let end = RESPDecoder.peekAtWords(in: bytes.span, countMax: countMax, at: position) {
            words.append(Array(span: $0))
        }
        return (words, end)
    }

    @Test func itShowsFirstArgumentsUpToALimit() {
        #expect(peek(pipeline) == ([[0x61], [0x62, 0x63]], pipeline.count))
        #expect(peek(pipeline, countMax: 1) == ([[0x61]], 20))
    }

    @Test func theNameDecidesWhichWordIsShown() {
        #expect(peek(pipeline) { $0[0] == UInt8(ascii: "G") ? 3 : 1 }.words == [[0x62, 0x63]])
    }

    @Test func itStaysWithinCutOrDamagedInput() {
        for index in pipeline.indices {
            #expect(peek(pipeline).words.starts(with: peek(Array(pipeline[..<index])).words))
            for byte in "9*$-\r".utf8 {
                var damaged = pipeline
                damaged[index] = byte
                #expect(peek(damaged).words.count <= 3)
            }
        }
    }
}
