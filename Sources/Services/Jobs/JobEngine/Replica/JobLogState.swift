import Cluster
import Raft
import Reactor

/// Row 1 of the table `vote`: a copy's persistent state, apart from its entries and jobs.
struct JobLogState: Hashable, Sendable {
    /// Nil until the file belongs to a Raft group.
    var logID: UInt64?
    var hardState = RaftHardState()
    /// The last entry that was deleted.
    var base = LogPosition.zero
    var applied = LogPosition.zero
    /// As of `applied`.
    var members = RaftMembersRecord(.none, since: .zero)
    /// As the last `JobTick` set it.
    var retention = JobRetention()
    /// See `JobOutcomeTable.skipped`.
    var skippedTime = Interval.zero

    var bytes: [UInt8] {
        var writer = WireWriter(capacity: 200)
        writer.append(optional: logID) { $0.append($1) }
        writer.append(hardState.term.rawValue)
        writer.append(optional: hardState.vote) { $0.append($1) }
        writer.append(base)
        writer.append(applied)
        writer.append(members.members)
        writer.append(members.since.rawValue)
        retention.write(to: &writer)
        writer.append(skippedTime)
        return writer.bytes
    }
}

extension JobLogState {
    init(in database: Database) throws(DatabaseError) {
        self.init()
        let row = try database.prepare("SELECT checksum, state FROM vote WHERE id = 1").first {
            ($0.uint(0), $0.blob(1))
        }
        guard let (checksum, bytes) = row else { return }
        guard checksum == XXH3.hash(bytes.span, seed: 0), (try? read(bytes.span)) != nil else {
            throw DatabaseError(.corrupt, "the table vote can't be read")
        }
    }

    private mutating func read(_ bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        logID = try reader.optionalNumber()
        hardState = RaftHardState(term: try reader.term(), vote: try reader.flag() ? try reader.raftMember() : nil)
        base = try reader.logPosition()
        applied = try reader.logPosition()
        members = RaftMembersRecord(try reader.raftMembers(), since: try reader.logIndex())
        retention = try JobRetention(reading: &reader)
        skippedTime = try reader.interval()
        try reader.finish()
    }
}
