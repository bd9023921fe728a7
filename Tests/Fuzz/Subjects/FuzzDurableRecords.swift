import Cluster
import Reactor

@testable import Replication

/// The log of a durable database. The first byte of the input is the length of a chunk, less one.
///
/// Records must not depend on where chunks end, and a new epoch must discard an unfinished one. `FuzzEntries` covers
/// the contents of entries.
struct FuzzDurableRecords: FuzzSubject {
    static let name = "groups"

    var seeds: [[UInt8]] {
        let contents: [ReplicaEntry.Content] = [.put([1, 2, 3]), .drop(.expired, leavesTombstone: false), .stub]
        let version = Version(time: 9, node: 1)
        var writer = DurableRecordWriter()
        writer.add(contents.map { ReplicaEntry(keyHash: 7, version: version, content: $0) })
        writer.add(
            [.clear(through: version)],
            cachedReply: CachedReply(id: WriteID(high: 1, low: 2), executedAt: WallTime(milliseconds: 3), outcome: [4])
        )
        let log = writer.takeChunk(max: .max)
        return [[0] + log, [200] + log]
    }

    func run(_ input: [UInt8]) -> Bool {
        let log = Array(input.dropFirst())
        var (whole, pieces) = (DurableRecordReader(), DurableRecordReader())
        let records = try? rewrite(log, chunk: Self.lengthMax, epoch: 1, &whole)
        check(records == (try? rewrite(log, chunk: Int(input.number(at: 0)) + 1, epoch: 1, &pieces)), "chunks matter")
        guard let records else { return false }
        check(log.starts(with: records), "the records are written as \(records)")
        check(records == (try? rewrite(log, chunk: Self.lengthMax, epoch: 2, &pieces)), "an old epoch has left bytes")
        return !records.isEmpty
    }

    /// Reads the whole records of `log`, and writes them again.
    private func rewrite(_ log: [UInt8], chunk: Int, epoch: UInt64, _ reader: inout DurableRecordReader) throws
        -> [UInt8]
    {
        var writer = DurableRecordWriter()
        for start in stride(from: 0, to: log.count, by: chunk) {
            reader.add(DurableChunk(number: UInt64(start), epoch: epoch, bytes: Array(log[start...].prefix(chunk))))
            while let record = try reader.next() { writer.add(record.entries, cachedReply: record.cachedReply) }
        }
        return writer.takeChunk(max: .max)
    }
}
