import Cluster
import Reactor

/// Says that a database is incomplete without its redo log: the writes after this one may be only there. It is row 2 of
/// the table `vote`, and the file's version shows it too, so that a program without redo logs refuses the file.
package struct RedoCheckpoint: Hashable, Sendable {
    package let generation: UInt64
    package let write: UInt64

    static func stored(in database: Database) throws(DatabaseError) -> RedoCheckpoint? {
        let row = try database.prepare("SELECT checksum, state FROM vote WHERE id = 2").first {
            ($0.uint(0), $0.blob(1))
        }
        guard try JobSchema.version(of: database).hasCheckpoint || row != nil else { return nil }
        let (checksum, bytes) = row ?? (0, [])
        var reader = WireReader(bytes.span)
        guard checksum == XXH3.hash(bytes.span, seed: 0), let generation = try? reader.number(UInt64.self),
            let write = try? reader.number(UInt64.self)
        else { throw DatabaseError(.corrupt, "the mark of its redo file can't be read") }
        return RedoCheckpoint(generation: generation, write: write)
    }

    /// Stores the redo checkpoint within the caller's transaction. Nil removes it.
    static func store(_ checkpoint: RedoCheckpoint?, in database: Database) throws(DatabaseError) {
        try JobSchema.changeVersion(of: database) { $0.hasCheckpoint = checkpoint != nil }
        guard let checkpoint else { return try database.execute("DELETE FROM vote WHERE id = 2") }
        var writer = WireWriter(capacity: 16)
        for number in [checkpoint.generation, checkpoint.write] { writer.append(number) }
        let bytes = writer.bytes
        try database.prepare("INSERT OR REPLACE INTO vote VALUES (2, ?, ?)").bind(XXH3.hash(bytes.span, seed: 0)).run(
            blob: bytes)
    }
}
