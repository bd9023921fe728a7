import Reactor

@testable import Host

/// Backup files. An input that starts like one is read as it is. Any other gets the right lengths and checksums:
///
///     place at which the file arrives in two pieces 1 | blocks as fields: kind 1, contents
///
/// Pieces must not change the verdict, and a sound file must read the same after its blocks are written again.
struct FuzzBackups: FuzzSubject {
    static let name = "backups"
    static let lengthMax = 512

    private static let blocksMax = 8

    private struct Sound: Equatable {
        let blocks: [BackupBlock]
        let contents: BackupReader.Contents
    }

    var seeds: [[UInt8]] {
        var first = BackupBlock.JobPiece()
        (first.size, first.bytes, first.queues, first.jobs) = (4, [1, 2], 1, ["ready": 2, "dead": 1])
        var second = first
        second.offset = 2
        let blocks: [BackupBlock] = [
            .header(
                BackupHeader(
                    cluster: "c", version: "1", time: WallTime(milliseconds: 5), jobPartitions: 1, hasCache: true)),
            .jobs(first),
            .jobs(second),
            .settings([.init(key: "k", value: [1], author: "a", reason: "r", until: WallTime(milliseconds: 9))]),
            .cache([[7]]),
            .end,
        ]
        var writer = BackupWriter()
        let framed = blocks.map { writer.bytes(of: $0) }
        let bare = framed.enumerated().map { number, bytes in
            let block = bytes.dropFirst(number == 0 ? start.count : 0).dropLast(8)
            return Array(block.prefix(1)) + Array(block.dropFirst(5))
        }
        return [Array(framed.joined()), [40] + [UInt8](fields: bare)]
    }

    private var start: [UInt8] { BackupWriter.magic + [UInt8](littleEndian: 1, size: 4) }

    func run(_ input: [UInt8]) -> Bool {
        let file = input.starts(with: BackupWriter.magic.prefix(2)) ? input : seal(Array(input.dropFirst()))
        let cut = min(Int(input.number(at: 0)), file.count)
        let whole = read([file])
        check(whole == read([Array(file[..<cut]), Array(file[cut...])]), "cut at \(cut), it is no longer \(whole)")
        guard case .success(let sound) = whole else { return false }
        check(sound.contents.jobCount >= 0 && sound.blocks.last == .end, "\(sound)")
        var writer = BackupWriter()
        check(read(sound.blocks.map { writer.bytes(of: $0) }) == whole, "written again, it is no longer \(sound)")
        return true
    }

    private func seal(_ input: [UInt8]) -> [UInt8] {
        var (file, checksum) = (start, UInt64(0))
        for field in input.fields(countMax: Self.blocksMax) where !field.isEmpty {
            var block = field
            block.insert(contentsOf: [UInt8](littleEndian: UInt64(field.count - 1), size: 4), at: 1)
            checksum = XXH3.hash(block.span, seed: checksum)
            file += block + [UInt8](littleEndian: checksum, size: 8)
        }
        return file
    }

    private func read(_ pieces: [[UInt8]]) -> Result<Sound, BackupError> {
        var (reader, blocks): (BackupReader, [BackupBlock]) = (BackupReader(), [])
        do throws(BackupError) {
            for piece in pieces { blocks += try reader.read(piece.span) }
            try reader.finish()
        } catch {
            return .failure(error)
        }
        return .success(Sound(blocks: blocks, contents: reader.contents))
    }
}
