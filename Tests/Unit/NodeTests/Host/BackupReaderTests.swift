import Host
import TestSupport
import Testing

struct BackupReaderTests {
    private static let header = BackupBlock.header(
        BackupHeader(cluster: "shop", version: "1", time: 5, jobPartitions: 1, hasCache: true))

    private static func piece(_ offset: UInt64, _ bytes: [UInt8], of size: UInt64 = 4) -> BackupBlock {
        var piece = BackupBlock.JobPiece()
        (piece.offset, piece.size, piece.bytes, piece.jobs) = (offset, size, bytes, ["ready": Int(size)])
        return .jobs(piece)
    }

    /// The partition begins again, as after the death of its leader.
    private static let blocks = [
        header, piece(0, [9], of: 3), piece(0, [1, 2]), piece(2, [3, 4]), .cache([[7]]), .end,
    ]

    private static func frames(_ blocks: [BackupBlock]) -> [[UInt8]] {
        var writer = BackupWriter()
        return blocks.map { writer.bytes(of: $0) }
    }

    private static func isSound(_ bytes: [UInt8]) -> Bool {
        var reader = BackupReader()
        return (try? reader.read(bytes.span)) != nil && (try? reader.finish()) != nil
    }

    @Test func bytesMayArriveOneByOne() throws {
        var (reader, read): (BackupReader, [BackupBlock]) = (BackupReader(), [])
        for byte in Self.frames(Self.blocks).joined() {
            let piece = [byte]
            read += try reader.read(piece.span)
        }
        try reader.finish()
        #expect(read == Self.blocks && reader.contents.jobCount == 4 && reader.contents.cacheEntries == 1)
    }

    @Test func everyChangedByteAndEveryCutIsNoticed() {
        let whole = Array(Self.frames(Self.blocks).joined())
        #expect(Self.isSound(whole))
        for index in whole.indices {
            var changed = whole
            changed[index] ^= 0x10
            #expect(!Self.isSound(changed) && !Self.isSound(Array(whole[..<index])))
        }
    }

    @Test(arguments: [BackupFormat.durableZero, .allDurable]) func theChecksumsCoverTheFormat(format: BackupFormat)
        throws
    {
        var header = BackupHeader(cluster: "shop", version: "1", time: 5, jobPartitions: 0, hasCache: false)
        header.format = format
        var bytes = Array(Self.frames([.header(header), .end]).joined())
        var reader = BackupReader()
        let blocks = try reader.read(bytes.span)
        #expect(bytes[8] == format.rawValue && blocks == [.header(header), .end])
        bytes[8] -= 1
        #expect(!Self.isSound(bytes))
    }

    @Test func aBlockThatIsMissingIsNoticed() {
        for index in Self.blocks.indices {
            var frames = Self.frames(Self.blocks)
            frames.remove(at: index)
            #expect(!Self.isSound(Array(frames.joined())))
        }
    }

    @Test func aPartitionMustBeWhole() {
        for pieces in [[], [Self.piece(0, [1, 2])], [Self.piece(2, [3, 4])], [Self.piece(0, [1, 2, 3, 4, 5])]] {
            #expect(!Self.isSound(Array(Self.frames([Self.header] + pieces + [.end]).joined())))
        }
    }
}
