import Foundation
import Testing

@testable import Reactor

/// The encodings in which editors save text files.
struct HostFileTextTests {
    private static let text = "cafe\u{301} 🎉\r\nsecond\n"
    private static let utf8 = Array(text.utf8)

    private static func utf16(isLittle: Bool) -> [UInt8] {
        ([0xFEFF] + Array(text.utf16)).flatMap { unit -> [UInt8] in
            let bytes = [UInt8(unit >> 8), UInt8(unit & 0xFF)]
            return isLittle ? bytes.reversed() : bytes
        }
    }

    /// For `text` and then for `pipedText`: the bytes that it reads, or its error without the path.
    private func read(_ bytes: [UInt8], bytesMax: Int = 1_000) throws -> [[UInt8]] {
        let file = FileManager.default.temporaryDirectory.appending(path: "tribe-text-\(UUID())")
        try Data(bytes).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        return [false, true].map { isPiped in
            do {
                return isPiped
                    ? Array(try HostFile.pipedText(of: file.path, bytesMax: bytesMax).utf8)
                    : Array(try HostFile.text(of: file.path, bytesMax: bytesMax).utf8)
            } catch {
                return Array("\(error)".utf8.dropFirst(file.path.utf8.count))
            }
        }
    }

    private let refusal = Array(" is not text: save it as UTF-8".utf8)

    @Test(arguments: [[], [0xEF, 0xBB, 0xBF]] as [[UInt8]]) func utf8KeepsItsBytesButForTheMark(mark: [UInt8]) throws {
        #expect(try read(mark + Self.utf8) == [Self.utf8, Self.utf8] && read(mark) == [[], []])
    }

    @Test(arguments: [false, true]) func utf16IsReadOnlyFromARegularFile(isLittle: Bool) throws {
        #expect(try read(Self.utf16(isLittle: isLittle)) == [Self.utf8, refusal])
    }

    @Test(arguments: [[0x63, 0xE9, 0x0A], [0xFF], [0xEF, 0xBB], [0xFF, 0xFE, 0x41]] as [[UInt8]])
    func otherBytesAreRefused(bytes: [UInt8]) throws {
        #expect(try read(bytes) == [refusal, refusal])
    }

    @Test func aLongFileIsRefused() throws {
        let answers = try read(Self.utf8, bytesMax: Self.utf8.count - 1)
        #expect(answers.allSatisfy { $0.starts(with: ": it has more than".utf8) })
    }
}
