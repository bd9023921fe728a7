import Cluster
import Reactor

/// A node's answer to `PeerQuestion.databaseZero`:
///
///     stage 1 | manifest id 8 | has disk 1 | serves 8 to 15 from disk 1 | is quiet 1 | room 8
struct DatabaseZeroReport: Equatable, Sendable {
    var stage: DatabaseZeroStage
    var manifestID: UInt64
    var hasDisk: Bool
    var hasDurableDatabases: Bool
    /// The node has closed database 0, none of its clients' requests can still be in flight, and its disk has the keys.
    var isQuiet: Bool
    /// The bytes that database 0 may take on this node, once its keys have left the HTTP cache.
    var room: Int

    /// Whether the old database 0 of this manifest can no longer change through this node.
    func hasClosed(_ id: UInt64) -> Bool { manifestID == id && (isQuiet || stage == .moved) }

    var bytes: [UInt8] {
        var writer = WireWriter()
        writer.append(stage.rawValue)
        writer.append(manifestID)
        for flag in [hasDisk, hasDurableDatabases, isQuiet] { writer.append(flag) }
        writer.append(count: room)
        return writer.bytes
    }

    static func read(_ bytes: [UInt8]) -> DatabaseZeroReport? {
        var reader = WireReader(bytes.span)
        return try? DatabaseZeroReport(
            stage: reader.word(), manifestID: reader.number(), hasDisk: reader.flag(),
            hasDurableDatabases: reader.flag(), isQuiet: reader.flag(), room: reader.count())
    }
}
