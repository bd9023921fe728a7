package import Reactor

/// How far a node's Redis database 0 has come from the cache to the disk (Durable rule 12).
package enum DatabaseZeroStage: UInt8, Sendable {
    /// The node has no keys of its own there, and does not know its cluster's stage yet.
    case waiting = 0
    /// The keys are in the HTTP cache, where earlier releases kept them.
    case cache = 1
    /// Gate 14 is open, and the keys are on their way to the log.
    case closed = 2
    /// No keys are left to move.
    case moved = 3

    /// Whether the cache may hold keys of durable databases. No client may reach it then, because it has no terms.
    package var hasOldData: Bool { self == .cache || self == .closed }
    package var isGateOpen: Bool { self == .closed || self == .moved }
}

/// A node's stage, as its data directory keeps it: the node must know it before it hears from any peer. A pure core.
///
/// `closed` and `moved` count only for one manifest. The package starts every server alone, so otherwise a server that
/// joins a cluster would finish that cluster's upgrade.
package struct DatabaseZeroRecord: Equatable, Sendable {
    package private(set) var stage: DatabaseZeroStage
    /// Zero unless the stage is `closed` or `moved`.
    package private(set) var manifestID: UInt64 = 0
    /// When this node closed database 0, or zero if it never has. Later strings in the HTTP cache are not from Redis.
    package private(set) var closedAt = WallTime.zero

    /// The registry's word on one manifest.
    package struct News {
        let manifestID: UInt64
        let isGateOpen: Bool
        let hasMoved: Bool
        /// Whether a key that this node's registry lacks can be taken as absent from the cluster's.
        let isComplete: Bool

        package init(manifestID: UInt64, isGateOpen: Bool, hasMoved: Bool, isComplete: Bool) {
            self.manifestID = manifestID
            self.isGateOpen = isGateOpen
            self.hasMoved = hasMoved
            self.isComplete = isComplete
        }
    }

    package init(_ stage: DatabaseZeroStage) { self.stage = stage }

    package mutating func update(with news: News, now: WallTime) {
        if stage.isGateOpen, manifestID != news.manifestID { self = DatabaseZeroRecord(.waiting) }
        if news.hasMoved {
            stage = .moved
            manifestID = news.manifestID
            return
        }

        // A node that has lost its registry must not go back.
        guard stage == .cache || (stage == .waiting && news.isComplete) else { return }
        stage = .cache
        guard news.isGateOpen else { return }
        stage = .closed
        manifestID = news.manifestID
        closedAt = now
    }
}

extension DatabaseZeroRecord {
    /// The stage, the manifest's id and `closedAt` in milliseconds, as decimal numbers.
    package var line: [UInt8] { Array("\(stage.rawValue) \(manifestID) \(closedAt.milliseconds)\n".utf8) }

    package init?(line: [UInt8]) {
        let numbers = String(decoding: line, as: UTF8.self).split(whereSeparator: \.isWhitespace).map { UInt64($0) }
        guard numbers.count == 3, let stage = numbers[0].flatMap(UInt8.init(exactly:)).flatMap(DatabaseZeroStage.init),
            let manifestID = numbers[1], let closedAt = numbers[2]
        else { return nil }
        self.stage = stage
        self.manifestID = manifestID
        self.closedAt = WallTime(milliseconds: closedAt)
    }
}
