import Cluster
import Raft

@testable import JobEngine

/// The redo log of a job file. Each field is one batch, and gets its checksum here, since a fuzzer would never find it.
struct FuzzRedo: FuzzSubject {
    static let name = "redo"

    private let checkpoint = RedoCheckpoint(generation: 7, write: 1)

    var seeds: [[UInt8]] {
        var writes = (1...3).map { RaftWrite(number: $0, committed: .zero) }
        writes[1].hardState = RaftHardState(term: Term(rawValue: 2), vote: FuzzRaft.members.voters[0])
        writes[2].entries = [RaftContent.none, .command([1, 2]), .members(FuzzRaft.members)].enumerated().map {
            RaftEntry(index: LogIndex(rawValue: 1 + UInt64($0)), term: Term(rawValue: 2), $1)
        }
        return [body(of: writes), Array(fields: writes.reversed().map { body(of: [$0]) })]
    }

    func run(_ input: [UInt8]) -> Bool {
        let batches = input.fields(countMax: 3).map { RedoCodec.batch($0, generation: checkpoint.generation) }
        let writes = replay(batches).writes
        check(zip(writes, (checkpoint.write + 1)...).allSatisfy { $0.number == $1 }, "a gap in \(writes)")
        var batch = RedoCodec.batch(body(of: writes), generation: checkpoint.generation)
        let again = replay([batch])
        check(again.writes == writes && again.damage == nil, "\(writes) are read back as \(again)")
        batch[input.count % batch.count] ^= 0x80
        check(replay([batch]).writes.isEmpty, "a damaged batch is replayed")
        return !writes.isEmpty
    }

    private func body(of writes: [RaftWrite]) -> [UInt8] {
        var writer = WireWriter()
        for write in writes { RedoCodec.append(write, to: &writer) }
        return writer.bytes
    }

    private func replay(_ batches: [[UInt8]]) -> (writes: [RaftWrite], damage: String?) {
        var redoLog = RedoBatch.header(of: checkpoint.generation).bytes
        for batch in batches {
            redoLog += [UInt8](repeating: 0, count: RedoCodec.blockBytes - redoLog.count % RedoCodec.blockBytes)
            redoLog += batch
        }
        return RedoCodec.writes(in: redoLog, of: redoLog.count, after: checkpoint)
    }
}
