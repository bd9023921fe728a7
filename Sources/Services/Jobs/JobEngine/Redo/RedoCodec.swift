import Cluster
import Raft
import Reactor

/// Bytes for a redo log, at the start of one of its blocks.
package struct RedoBatch: Sendable {
    package let offset: Int
    package let bytes: [UInt8]

    /// The header that makes a file this generation's redo log. Write it only while no redo checkpoint is stored.
    package static func header(of generation: UInt64) -> RedoBatch {
        RedoBatch(offset: 0, bytes: RedoCodec.batch(RedoCodec.signature, generation: generation))
    }
}

/// The format of a redo log. Each batch has blocks of its own, so a torn one cannot damage another.
///
///     batch  generation 8 | checksum 8 | length 4 | writes, or in the first block the signature
///     write  number 8 | committed 8 | is alone 1 | has hard state 1 | hard state | count 4 | entries
///     entry  position 16 | kind 1 | length 4 | content
enum RedoCodec {
    static let blockBytes = SyncedFile.blockBytes
    static let signature = Array("Tribe redo 1".utf8)

    static func batch(_ body: [UInt8], generation: UInt64) -> [UInt8] {
        var writer = WireWriter(capacity: 20 + body.count)
        writer.append(generation)
        writer.append(XXH3.hash(body.span, seed: generation))
        writer.append(data: body)
        return writer.bytes
    }

    static func append(_ write: RaftWrite, to writer: inout WireWriter) {
        writer.append(write.number)
        writer.append(write.committed.rawValue)
        writer.append(write.isForMachineAlone)
        writer.append(optional: write.hardState) { writer, hardState in
            writer.append(hardState.term.rawValue)
            writer.append(optional: hardState.vote) { $0.append($1) }
        }
        writer.append(UInt32(write.entries.count))
        for entry in write.entries {
            writer.append(entry.position)
            writer.append(entry.content.kind.rawValue)
            writer.append(data: entry.content.bytes)
        }
    }

    /// The writes that follow the redo checkpoint without a gap. `damage` says why acknowledged ones may be missing.
    /// Batches are written one at a time, so only the last can be torn, and that one was never acknowledged.
    static func writes(in redoLog: [UInt8], of size: Int, after checkpoint: RedoCheckpoint) -> (
        writes: [RaftWrite], damage: String?
    ) {
        var found: [UInt64: RaftWrite] = [:]
        for offset in stride(from: blockBytes, to: redoLog.count, by: blockBytes) {
            let batch = body(in: redoLog, at: offset, of: checkpoint.generation).flatMap { try? readWrites($0) }
            for write in batch ?? [] where write.number > checkpoint.write { found[write.number] = write }
        }

        var writes: [RaftWrite] = []
        while let next = found[checkpoint.write + UInt64(writes.count) + 1] { writes.append(next) }
        guard redoLog.count == size else { return (writes, redoLog.isEmpty ? "is missing" : "is cut short") }
        guard body(in: redoLog, at: 0, of: checkpoint.generation) == signature else {
            return (writes, "is not its own")
        }
        return (writes, writes.count == found.count ? nil : "lacks a write")
    }

    private static func body(in redoLog: [UInt8], at offset: Int, of generation: UInt64) -> [UInt8]? {
        var reader = WireReader(redoLog.span.extracting(droppingFirst: offset))
        guard (try? reader.number(UInt64.self)) == generation, let checksum = try? reader.number(UInt64.self),
            let body = try? reader.data()
        else { return nil }
        return XXH3.hash(body.span, seed: generation) == checksum ? body : nil
    }

    private static func readWrites(_ body: [UInt8]) throws(WireError) -> [RaftWrite] {
        var reader = WireReader(body.span)
        var writes: [RaftWrite] = []
        while reader.remaining > 0 {
            var write = RaftWrite(number: try reader.number(), committed: try reader.logIndex())
            write.isForMachineAlone = try reader.flag()
            if try reader.flag() {
                write.hardState = RaftHardState(
                    term: try reader.term(), vote: try reader.flag() ? try reader.raftMember() : nil)
            }
            for _ in 0..<(try reader.number(UInt32.self)) {
                let position = try reader.logPosition()
                let kind = try reader.word(RaftContent.Kind.self)
                let content = try RaftContent(kind, reading: try reader.data())
                write.entries.append(RaftEntry(index: position.index, term: position.term, content))
            }
            writes.append(write)
        }
        return writes
    }
}
