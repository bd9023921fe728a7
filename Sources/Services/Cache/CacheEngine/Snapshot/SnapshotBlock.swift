package import Cluster
import Reactor

/// A snapshot of what a node holds is a file of blocks. Each can be read without the others, so damage costs what it
/// hits:
///
///     u32  the number that every block begins with
///     u8   kind
///     u8   zero
///     u16  partition; zero where it concerns all
///     u32  length of the contents
///     u32  how many things are in them
///     u64  XXH3 of the contents
///     u64  XXH3 of all this, seeded with the block's place in the file
///     the contents
///
/// The seed tells a block from one that somebody has stored as a value. Numbers are little-endian. The first block is
/// `begin`, the last `end`; a partition's `standing` comes before its entries, and those before its marks.
package struct SnapshotBlock: Hashable, Sendable {
    package enum Kind: UInt8, Sendable {
        /// See `SnapshotHeader`.
        case begin = 1
        /// Time up to which the partition was confirmed, floor: u64 each.
        case standing
        /// Of each: length of the entry u32, its version (time u64, node u16), the entry (`EntryCodec`).
        case entries
        /// Of each: key hash u64, version.
        case marks
        /// Tag stamps (`TagMessage`), for all partitions.
        case tags
        /// How many blocks came before: u64.
        case end
    }

    package let kind: Kind
    package let partition: PartitionID
    package let count: Int
    package let contents: [UInt8]

    package init(
        _ kind: Kind, _ partition: PartitionID = PartitionID(rawValue: 0), count: Int = 1, contents: [UInt8]
    ) {
        self.kind = kind
        self.partition = partition
        self.count = count
        self.contents = contents
    }

    /// The last block, behind so many others.
    static func end(behind blocks: UInt64) -> SnapshotBlock {
        var writer = WireWriter()
        writer.append(blocks)
        return SnapshotBlock(.end, contents: writer.bytes)
    }

    static let headBytes = 32
    /// `TBLK`
    static let mark: UInt32 = 0x4b4c_4254
    /// Where the hash of the head stands in it.
    private static let checkedBytes = 24

    /// What a block takes in the file.
    package var byteCount: Int { Self.headBytes + contents.count }

    /// What comes before the contents in a block at `place`.
    package func head(at place: Int) -> [UInt8] {
        var writer = WireWriter(capacity: Self.headBytes)
        writer.append(Self.mark)
        writer.append(kind.rawValue)
        writer.append(UInt8(0))
        writer.append(partition.rawValue)
        writer.append(UInt32(contents.count))
        writer.append(UInt32(count))
        writer.append(XXH3.hash(contents.span, seed: 0))
        writer.append(XXH3.hash(writer.bytes.span, seed: UInt64(place)))
        return writer.bytes
    }

    /// What a head says of the contents behind it.
    struct Head {
        let kind: Kind
        let partition: PartitionID
        let length: Int
        let count: Int
        let hash: UInt64

        /// Nil: no block begins at `place`, or its head is damaged, or of a later version.
        init?(_ bytes: Span<UInt8>, at place: Int) {
            guard bytes.count == headBytes else { return nil }
            var reader = WireReader(bytes)
            do throws(WireFault) {
                guard try reader.number(UInt32.self) == mark else { return nil }
                kind = try reader.word()
                guard try reader.number(UInt8.self) == 0 else { return nil }
                let partition = try reader.number(UInt16.self)
                guard partition < PartitionID.count else { return nil }
                self.partition = PartitionID(rawValue: partition)
                length = Int(try reader.number(UInt32.self))
                count = Int(try reader.number(UInt32.self))
                hash = try reader.number()
                let check = try reader.number(UInt64.self)
                guard check == XXH3.hash(bytes.extracting(..<checkedBytes), seed: UInt64(place)) else { return nil }
            } catch {
                return nil
            }
        }
    }
}

/// What a snapshot is of.
package struct SnapshotHeader: Hashable, Sendable {
    /// The latest format. Only a file that may hold structures has it, so that earlier releases can read all others.
    package static let format: UInt32 = 2

    /// The cluster's: with another one the keys belong to other partitions.
    package let seed: PlacementSeed
    /// The start of the node that wrote it.
    package let boot: BootID
    /// When it was begun, milliseconds since 1970.
    package let time: UInt64
    /// Nothing changed on the node after it was begun.
    package let isLast: Bool

    private let hasStructures: Bool

    package init(seed: PlacementSeed, boot: BootID, time: UInt64, isLast: Bool, hasStructures: Bool = false) {
        self.hasStructures = hasStructures
        self.seed = seed
        self.boot = boot
        self.time = time
        self.isLast = isLast
    }

    package var block: SnapshotBlock {
        var writer = WireWriter()
        writer.append(hasStructures ? Self.format : 1)
        writer.append(seed.rawValue)
        writer.append(boot.rawValue)
        writer.append(time)
        writer.append(isLast)
        return SnapshotBlock(.begin, contents: writer.bytes)
    }

    package enum Fault: Error {
        case unreadable
        case ofLaterVersion
    }

    package init(_ block: SnapshotBlock) throws(Fault) {
        var reader = WireReader(block.contents.span)
        guard let format = try? reader.number(UInt32.self) else { throw .unreadable }
        guard (1...Self.format).contains(format) else { throw .ofLaterVersion }
        hasStructures = format > 1
        do throws(WireFault) {
            seed = PlacementSeed(rawValue: try reader.number())
            boot = BootID(rawValue: try reader.number())
            time = try reader.number()
            isLast = try reader.flag()
            try reader.finish()
        } catch {
            throw .unreadable
        }
    }
}
