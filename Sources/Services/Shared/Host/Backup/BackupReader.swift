import Cluster
import Reactor

/// The reason why a file is not a valid backup.
package enum BackupError: Error, Hashable, CustomStringConvertible {
    case foreign
    case dump(RedisDump)
    case laterFormat(UInt32)
    /// The block that begins at this byte.
    case damaged(at: Int)
    case truncated
    case unfinished(reason: String)

    package var description: String {
        switch self {
        case .foreign: "it is not a backup of Tribe"
        case .dump(let dump): dump.advice
        case .laterFormat(let format): "a later release of Tribe wrote it (format \(format)): use that or a newer one"
        case .damaged(let offset): "it is damaged in the block at byte \(offset)"
        case .truncated: "it is incomplete: its end is missing"
        case .unfinished(let reason): "the node could not finish it: \(reason)"
        }
    }
}

/// Reads a backup from bytes that arrive in pieces of any length, checks all of it, and sums up its contents. It holds
/// one block at a time. A pure core.
package struct BackupReader: Sendable {
    package private(set) var header: BackupHeader?
    /// The latest piece of each partition, with its bytes dropped and `offset` advanced to the next piece.
    private var partitions: [UInt16: BackupBlock.JobPiece] = [:]
    private var settings = 0
    private var cacheEntries = 0
    private var hasEnded = false

    private var buffer: [UInt8] = []
    /// Bytes of the file that lie before `buffer`.
    private var passed = 0
    private var checksum: UInt64 = 0
    private var format = BackupFormat.cacheZero

    private static let startBytes = 12
    private static let headBytes = 5
    private static let checksumBytes = 8
    /// The size limit of a block's contents: the largest cache value plus 1 MiB.
    private static let contentsMax = 65 << 20

    package init() {}

    /// Bytes so far.
    package var count: Int { passed + buffer.count }

    package var completePartitions: Int { partitions.values.count { $0.offset == $0.size } }

    /// Takes more bytes, and returns the blocks that they complete.
    package mutating func read(_ bytes: Span<UInt8>) throws(BackupError) -> [BackupBlock] {
        buffer.append(span: bytes)
        var blocks: [BackupBlock] = []
        var index = 0
        if passed == 0 {
            guard let found = try formatAtStart else { return [] }
            format = found
            checksum = UInt64(found.rawValue - 1)
            index = Self.startBytes
        }

        while let (block, length) = try block(at: index) {
            guard try tallyBlock(block) else { throw .damaged(at: passed + index) }
            blocks.append(block)
            index += length
        }

        buffer.removeFirst(index)
        passed += index
        return blocks
    }

    /// To be called at the end of the file.
    package func finish() throws(BackupError) {
        guard hasEnded else { throw count == 0 ? .foreign : .truncated }
    }

    /// Nil until it has arrived.
    private var formatAtStart: BackupFormat? {
        get throws(BackupError) {
            guard zip(buffer, BackupWriter.magic).allSatisfy(==) else {
                throw RedisDump(start: buffer).map(BackupError.dump) ?? .foreign
            }
            guard buffer.count >= Self.startBytes else { return nil }
            let found = UInt32(number(at: BackupWriter.magic.count, size: 4))
            guard let format = BackupFormat(rawValue: found) else { throw found == 0 ? .foreign : .laterFormat(found) }
            return format
        }
    }

    private func number(at index: Int, size: Int) -> UInt64 {
        buffer[index..<index + size].reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }

    /// Returns nil if the block has not fully arrived yet.
    private mutating func block(at index: Int) throws(BackupError) -> (BackupBlock, length: Int)? {
        let damage = BackupError.damaged(at: passed + index)
        guard !hasEnded || index == buffer.count else { throw damage }
        guard buffer.count >= index + Self.headBytes else { return nil }
        let length = Int(number(at: index + 1, size: 4))
        guard length <= Self.contentsMax, let kind = BackupBlock.Kind(rawValue: buffer[index]) else { throw damage }
        let end = index + Self.headBytes + length
        guard buffer.count >= end + Self.checksumBytes else { return nil }

        let bytes = buffer
        checksum = XXH3.hash(bytes.span.extracting(index..<end), seed: checksum)
        guard checksum == number(at: end, size: Self.checksumBytes),
            var block = try? BackupBlock(kind, reading: bytes.span.extracting(end - length..<end))
        else { throw damage }
        if case .header(var header) = block {
            header.format = format
            block = .header(header)
        }
        return (block, end + Self.checksumBytes - index)
    }

    /// Adds the block to the totals. Returns false if it is not valid at this point in the file.
    private mutating func tallyBlock(_ block: BackupBlock) throws(BackupError) -> Bool {
        guard let header else {
            if case .header(let first) = block, first.time < WallTime(milliseconds: 1 << 47) { header = first }
            return header != nil
        }

        switch block {
        case .header: return false
        case .jobs(var piece):
            let known = partitions[piece.partition]
            guard piece.partition < header.jobPartitions,
                piece.offset == 0 || (piece.offset == known?.offset && piece.size == known?.size),
                piece.offset + UInt64(piece.bytes.count) <= piece.size
            else { return false }
            piece.offset = piece.offset + UInt64(piece.bytes.count)
            piece.bytes = []
            partitions[piece.partition] = piece
        case .settings(let more): settings += more.count
        case .cache(let entries): cacheEntries += entries.count
        case .end:
            hasEnded = true
            return completePartitions == header.jobPartitions
        case .failure(let reason): throw .unfinished(reason: reason)
        }
        return true
    }
}

// MARK: - Contents

extension BackupReader {
    package struct Contents: Hashable, Sendable {
        package let queues: Int
        /// By state.
        package let jobs: [String: Int]
        package let settings: Int
        package let cacheEntries: Int

        package var jobCount: Int { jobs.values.reduce(0, +) }
    }

    package var contents: Contents {
        Contents(
            queues: partitions.values.reduce(0) { $0 + $1.queues },
            jobs: Dictionary(partitions.values.flatMap(\.jobs), uniquingKeysWith: +), settings: settings,
            cacheEntries: cacheEntries)
    }
}
