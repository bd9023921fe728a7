import Cluster
import Reactor

/// A node's answer to `PeerQuestion.move`.
///
///     stage 1 | manifest id 8 | has disk 1 | is prepared 1 | is quiet 1 | room 8
///     disk room 8 | budget 8 | never evicted 8 | time 8 | a list, which is empty or not read
struct MoveReport: Equatable, Sendable {
    var stage: MoveStage
    var manifestID: UInt64
    /// The node has loaded all its old keys of database 0, and its share of databases 8 to 15, so `room` is right.
    var isPrepared: Bool
    /// The node has closed, and none of its clients' requests can still be in flight.
    var isQuiet: Bool
    /// The bytes that database 0 may take on this node, once its keys have left the HTTP cache.
    var room: Int
    /// Half of its free disk beyond the reserve, less the size of the durable databases.
    var diskRoom = 0
    var budget = 0
    /// Its never-evicted entries, apart from those that move.
    var neverEvicted = 0
    /// No entry on this node is newer.
    var time = WallTime.zero

    /// Whether the sources of this manifest's move can no longer change through this node.
    func hasClosed(_ id: UInt64) -> Bool { manifestID == id && (isQuiet || stage == .moved) }

    var bytes: [UInt8] {
        var writer = WireWriter()
        writer.append(stage.rawValue)
        writer.append(manifestID)
        for flag in [true, isPrepared, isQuiet] { writer.append(flag) }
        for count in [room, diskRoom, budget, neverEvicted] { writer.append(count: count) }
        writer.append(time)
        writer.append(list: [UInt8]()) { $0.append($1) }
        return writer.bytes
    }

    static func read(_ bytes: [UInt8]) -> MoveReport? {
        var reader = WireReader(bytes.span)
        return try? read(&reader)
    }

    private static func read(_ reader: inout WireReader) throws(WireError) -> MoveReport {
        let stage = try reader.word(MoveStage.self)
        let manifestID = try reader.number(UInt64.self)
        _ = try reader.flag()
        var report = try MoveReport(
            stage: stage, manifestID: manifestID, isPrepared: reader.flag(), isQuiet: reader.flag(),
            room: reader.count())
        report.diskRoom = try reader.count()
        report.budget = try reader.count()
        report.neverEvicted = try reader.count()
        report.time = try reader.time()
        return report
    }
}
