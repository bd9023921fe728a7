package import Cluster
import Reactor

/// A snapshot is a file of blocks. Each can be read on its own, so damage loses only the blocks that it hits:
///
///     u32  magic number
///     u8   kind
///     u8   zero
///     u16  partition; zero if the block applies to all
///     u32  length of the contents
///     u32  number of items in the contents
///     u64  XXH3 of the contents
///     u64  XXH3 of the fields above, seeded with the block's offset in the file
///     the contents
///
/// Seeding with the offset distinguishes a real block from a block that a client has stored as a value. Numbers are
/// little-endian. The first block is `begin` and the last is `end`. Each partition has its `savedState`, then its
/// entries, then its tombstones.
package struct SnapshotBlock: Hashable, Sendable {
    package enum Kind: UInt8, Sendable {
        /// See `SnapshotHeader`.
        case begin = 1
        /// A partition's `SavedReplicaState`.
        case savedState
        /// For each entry: length u32, version (time u64, node u16), and the entry (`EntryCodec`).
        case entries
        /// For each tombstone: key hash u64, version.
        case tombstones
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

    /// The final block, which records the number of blocks before it.
    static func end(behind blocks: UInt64) -> SnapshotBlock {
        var writer = WireWriter()
        writer.append(blocks)
        return SnapshotBlock(.end, contents: writer.bytes)
    }

    static let headBytes = 32
    /// The ASCII bytes `TBLK`, read as a little-endian number.
    static let magic: UInt32 = 0x4b4c_4254
    /// The offset of the head's own checksum.
    private static let checkedBytes = 24

    /// The block's size in the file.
    package var byteCount: Int { Self.headBytes + contents.count }

    /// The head that precedes the contents, for a block at `offset` of the file.
    package func head(at offset: Int) -> [UInt8] {
        var writer = WireWriter(capacity: Self.headBytes)
        writer.append(Self.magic)
        writer.append(kind.rawValue)
        writer.append(UInt8(0))
        writer.append(partition.rawValue)
        writer.append(UInt32(contents.count))
        writer.append(UInt32(count))
        writer.append(XXH3.hash(contents.span, seed: 0))
        writer.append(XXH3.hash(writer.bytes.span, seed: UInt64(offset)))
        return writer.bytes
    }

    /// A decoded block head.
    struct Head {
        let kind: Kind
        let partition: PartitionID
        let length: Int
        let count: Int
        let hash: UInt64

        /// Returns nil if no block begins at `offset`, or if its head is damaged or from a later version.
        init?(_ bytes: Span<UInt8>, at offset: Int) {
            guard bytes.count == headBytes else { return nil }
            var reader = WireReader(bytes)
            do throws(WireError) {
                guard try reader.number(UInt32.self) == magic else { return nil }
                kind = try reader.word()
                guard try reader.number(UInt8.self) == 0 else { return nil }
                let partition = try reader.number(UInt16.self)
                guard partition < PartitionID.count else { return nil }
                self.partition = PartitionID(rawValue: partition)
                length = Int(try reader.number(UInt32.self))
                count = Int(try reader.number(UInt32.self))
                hash = try reader.number()
                let check = try reader.number(UInt64.self)
                guard check == XXH3.hash(bytes.extracting(..<checkedBytes), seed: UInt64(offset)) else { return nil }
            } catch {
                return nil
            }
        }
    }
}

/// The origin and format of a snapshot.
package struct SnapshotHeader: Hashable, Sendable {
    /// The version that is written. Version 1 differs only in that it has no structures.
    package static let format: UInt32 = 2

    /// The cluster's seed. Under another seed, the keys belong to other partitions.
    package let seed: PlacementSeed
    /// The process that wrote the snapshot.
    package let boot: BootID
    /// When the snapshot began, in milliseconds since 1970.
    package let time: UInt64
    /// Whether this is the final snapshot of a stopping node, so that nothing changed on the node after it began.
    package let isLast: Bool

    package init(seed: PlacementSeed, boot: BootID, time: UInt64, isLast: Bool) {
        self.seed = seed
        self.boot = boot
        self.time = time
        self.isLast = isLast
    }

    package var block: SnapshotBlock {
        var writer = WireWriter()
        writer.append(Self.format)
        writer.append(seed.rawValue)
        writer.append(boot.rawValue)
        writer.append(time)
        writer.append(isLast)
        return SnapshotBlock(.begin, contents: writer.bytes)
    }

    package enum Failure: Error {
        case unreadable
        case ofLaterVersion
    }

    package init(_ block: SnapshotBlock) throws(Failure) {
        var reader = WireReader(block.contents.span)
        guard let format = try? reader.number(UInt32.self) else { throw .unreadable }
        guard (1...Self.format).contains(format) else { throw .ofLaterVersion }
        do throws(WireError) {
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
