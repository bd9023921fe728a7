import Cluster
import Reactor

/// The outcomes of requests of the last two minutes, so that one that is sent again is answered and not repeated
/// (job rule: request ids).
///
/// Each sender's ids rise, so its rows are added at the end of a range and deleted from its start. For a lease, only
/// the job ids and the token are kept. The answer is rebuilt from the jobs that are still leased under that token.
final class JobOutcomeTable {
    enum Outcome {
        case answered(JobAnswer)
        case leased([JobID], JobToken)
        case job(JobID)
    }

    private enum Kind: UInt8 { case answered, leased, job }

    private let select: Statement
    private let selectHighest: Statement
    private let insert: Statement
    private let selectSender: Statement
    private let selectOldest: Statement
    private let delete: Statement
    /// The sender whose outcomes `forget` examined last.
    private var sender: UInt64?
    private var noted = 0
    /// An upper bound on each sender's stored ids, in SQLite's order. Most requests are above it and need no lookup.
    private var highest: [UInt64: Int] = [:]
    private static let sendersMax = 1 << 10
    /// Time that does not count towards the age of outcomes. A new leader's clock may be hours ahead, and a change of
    /// leader is exactly when requests are resent.
    var skipped = Interval.zero

    /// The most that outcomes age from one entry to the next.
    static let stepMax = Interval.seconds(10)

    init(_ database: Database) throws(DatabaseError) {
        select = try database.prepare("SELECT time, answer FROM requests WHERE high = ? AND low = ?")
        selectHighest = try database.prepare("SELECT low FROM requests WHERE high = ? ORDER BY low DESC LIMIT 1")
        insert = try database.prepare("INSERT OR REPLACE INTO requests (high, low, time, answer) VALUES (?, ?, ?, ?)")
        selectSender = try database.prepare("SELECT high FROM requests WHERE high > ? ORDER BY high LIMIT 1")
        selectOldest = try database.prepare("SELECT time, low FROM requests WHERE high = ? ORDER BY low LIMIT ?")
        delete = try database.prepare("DELETE FROM requests WHERE high = ? AND low <= ?")
    }

    func outcome(of id: WriteID, at time: WallTime) throws(DatabaseError) -> Outcome? {
        guard Int(truncatingIfNeeded: id.low) <= (try highest(of: id.high)) else { return nil }
        let found = try select.bind(id.high).bind(id.low).first { ($0.time(0), $0.blob(1)) }
        guard let (noted, bytes) = found, noted + JobLimits.requestMemory > ownTime(time) else { return nil }
        guard let outcome = try? Self.read(bytes.span) else {
            throw DatabaseError(.corrupt, "the outcome of a request can't be read")
        }
        return outcome
    }

    func note(_ id: WriteID, _ outcome: Outcome, at time: WallTime) throws(DatabaseError) {
        noted += 1
        highest[id.high] = max(try highest(of: id.high), Int(truncatingIfNeeded: id.low))
        try insert.bind(id.high).bind(id.low).bind(ownTime(time)).run(blob: Self.bytes(of: outcome))
    }

    /// Deletes the expired outcomes of one sender, taking senders in turn. The limit is `max` or twice the number added
    /// since the last call, whichever is more, so that the table does not grow for ever.
    func forget(_ max: Int = 0, at time: WallTime) throws(DatabaseError) {
        let max = Swift.max(max, 2 * noted)
        noted = 0
        guard max > 0, let next = try nextSender() else { return }
        sender = next
        let old = try selectOldest.bind(next).bind(max).prefix { row in
            row.time(0) + JobLimits.requestMemory <= ownTime(time) ? row.uint(1) : nil
        }
        if let last = old.last { try delete.bind(next).bind(last).run() }
    }

    private func highest(of sender: UInt64) throws(DatabaseError) -> Int {
        if let known = highest[sender] { return known }
        if highest.count == Self.sendersMax { highest = [:] }
        let found = try selectHighest.bind(sender).first { $0.int(0) } ?? .min
        highest[sender] = found
        return found
    }

    private func ownTime(_ time: WallTime) -> WallTime { time - skipped }

    /// Wraps around at the end. SQLite treats numbers from 2^63 up as negative, so 2^63 is the lowest.
    private func nextSender() throws(DatabaseError) -> UInt64? {
        if let sender, let next = try selectSender.bind(sender).first({ $0.uint(0) }) { return next }
        return try selectSender.bind(1 << 63 as UInt64).first { $0.uint(0) }
    }

    private static func bytes(of outcome: Outcome) -> [UInt8] {
        var writer = WireWriter(capacity: 32)
        switch outcome {
        case .answered(let answer):
            writer.append(Kind.answered.rawValue)
            writer.append(raw: answer.bytes)
        case .leased(let ids, let token):
            writer.append(Kind.leased.rawValue)
            writer.append(token.rawValue)
            writer.append(list: ids) { $0.append($1.rawValue) }
        case .job(let id):
            writer.append(Kind.job.rawValue)
            writer.append(id.rawValue)
        }
        return writer.bytes
    }

    private static func read(_ bytes: Span<UInt8>) throws(WireError) -> Outcome {
        var reader = WireReader(bytes)
        switch try reader.word(Kind.self) {
        case .answered: return .answered(try JobAnswer(reading: try reader.span(reader.remaining)))
        case .leased:
            let token = JobToken(rawValue: try reader.number())
            let ids = try reader.list(max: JobLimits.jobsPerEntryMax) { reader throws(WireError) in
                try reader.jobID()
            }
            return .leased(ids, token)
        case .job: return .job(try reader.jobID())
        }
    }
}
