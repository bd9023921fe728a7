import Reactor
import Testing

/// Tests the encodings in which editors save text files.
@Suite struct PlainTextTests {
    private static let text = "{\"name\": \"café 🎉\"}\n"

    private static func utf16(isLittle: Bool) -> [UInt8] {
        ([0xFEFF] + Array(text.utf16)).flatMap { unit -> [UInt8] in
            let (high, low) = (UInt8(unit >> 8), UInt8(unit & 0xFF))
            return isLittle ? [low, high] : [high, low]
        }
    }

    @Test(arguments: [
        Array(text.utf8), [0xEF, 0xBB, 0xBF] + Array(text.utf8), utf16(isLittle: true), utf16(isLittle: false),
    ])
    func theTextIsTheSameHoweverItWasSaved(bytes: [UInt8]) {
        #expect(PlainText.utf8(bytes) == Array(Self.text.utf8))
    }

    @Test(arguments: [[], [0xFF], [0xFF, 0xFE, 0x41], [0xEF, 0xBB], [0x00, 0x41]] as [[UInt8]])
    func bytesThatAreNotMarkedTextAreUnchanged(bytes: [UInt8]) {
        #expect(PlainText.utf8(bytes) == bytes)
    }
}
