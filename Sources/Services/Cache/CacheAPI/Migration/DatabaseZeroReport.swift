import Cluster
import Reactor

/// A node's answer to `PeerQuestion.databaseZero`:
///
///     stage 1 | manifest id 8 | has disk 1 | is prepared 1 | is quiet 1 | room 8 | disk room 8
struct DatabaseZeroReport: Equatable, Sendable {
    var stage: DatabaseZeroStage
    var manifestID: UInt64
    /// The node has loaded all its old keys, and its share of databases 8 to 15, so `room` is right.
    var isPrepared: Bool
    /// The node has closed database 0, and none of its clients' requests can still be in flight.
    var isQuiet: Bool
    /// The bytes that database 0 may take on this node, once its keys have left the HTTP cache.
    var room: Int
    /// The same for its disk. The previous release does not send it.
    var diskRoom: Int

    /// Whether the old database 0 of this manifest can no longer change through this node.
    func hasClosed(_ id: UInt64) -> Bool { manifestID == id && (isQuiet || stage == .moved) }

    var bytes: [UInt8] {
        var writer = WireWriter()
        writer.append(stage.rawValue)
        writer.append(manifestID)
        for flag in [true, isPrepared, isQuiet] { writer.append(flag) }
        for count in [room, diskRoom] { writer.append(count: count) }
        return writer.bytes
    }

    static func read(_ bytes: [UInt8]) -> DatabaseZeroReport? {
        var reader = WireReader(bytes.span)
        guard let stage = try? reader.word(DatabaseZeroStage.self), let manifestID = try? reader.number(UInt64.self),
            (try? reader.flag()) != nil
        else { return nil }
        return try? DatabaseZeroReport(
            stage: stage, manifestID: manifestID, isPrepared: reader.flag(), isQuiet: reader.flag(),
            room: reader.count(), diskRoom: reader.remaining > 0 ? reader.count() : 0)
    }
}
