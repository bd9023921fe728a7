package import Reactor

/// How far a `DatabaseMove` has come on one node (durable rules: first move, second move).
package enum MoveStage: UInt8, Sendable {
    /// The node has no keys of its own there, and does not know its cluster's stage yet.
    case waiting = 0
    /// The keys are in the cache, where earlier releases kept them.
    case cache = 1
    /// The move's gate is open, and the keys are on their way to their logs.
    case closed = 2
    /// No keys are left to move.
    case moved = 3

    /// Whether the cache may hold keys that have yet to move.
    package var hasOldKeys: Bool { self == .cache || self == .closed }
    package var isGateOpen: Bool { self == .closed || self == .moved }
}

/// A node's stage, as its data directory keeps it: the node must know it before it hears from any peer. A pure core.
///
/// `closed` and `moved` count only for one manifest. The package starts every server alone, so otherwise a server that
/// joins a cluster would finish that cluster's upgrade.
package struct MoveRecord: Equatable, Sendable {
    package private(set) var stage: MoveStage
    /// Zero unless the stage is `closed` or `moved`.
    package private(set) var manifestID: UInt64 = 0
    /// When this node closed, or zero if it never has.
    package private(set) var closedAt = WallTime.zero
    /// Empty for database 0, and in a cluster that began as moved.
    package private(set) var plan = MovePlan()

    /// The registry's word on one manifest.
    package struct News {
        let manifestID: UInt64
        let isGateOpen: Bool
        let hasMoved: Bool
        /// The fixed plan, or else the latest proposal.
        let plan: MovePlan?
        /// Whether a key that this node's registry lacks can be taken as absent from the cluster's.
        let isComplete: Bool

        package init(manifestID: UInt64, isGateOpen: Bool, hasMoved: Bool, plan: MovePlan?, isComplete: Bool) {
            self.manifestID = manifestID
            self.isGateOpen = isGateOpen
            self.hasMoved = hasMoved
            self.plan = plan
            self.isComplete = isComplete
        }
    }

    package init(_ stage: MoveStage) { self.stage = stage }

    package mutating func update(with news: News, now: WallTime) {
        updateStage(with: news, now: now)
        if stage.isGateOpen, !plan.isFixed, let latest = news.plan { plan = latest }
    }

    private mutating func updateStage(with news: News, now: WallTime) {
        if stage.isGateOpen, manifestID != news.manifestID { self = MoveRecord(.waiting) }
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

extension MoveRecord {
    /// The stage, the manifest's id, `closedAt` in milliseconds and any plan, as decimal numbers.
    package var line: [UInt8] {
        let numbers = [UInt64(stage.rawValue), manifestID, closedAt.milliseconds]
        let all = plan == MovePlan() ? numbers : numbers + plan.numbers
        return Array("\(all.map(String.init).joined(separator: " "))\n".utf8)
    }

    package init?(line: [UInt8]) {
        let numbers = String(decoding: line, as: UTF8.self).split(whereSeparator: \.isWhitespace).map { UInt64($0) }
        guard numbers.count >= 3, let stage = numbers[0].flatMap(UInt8.init(exactly:)).flatMap(MoveStage.init),
            let manifestID = numbers[1], let closedAt = numbers[2],
            let plan = numbers.count == 3 ? MovePlan() : MovePlan(numbers: Array(numbers[3...]))
        else { return nil }
        self.stage = stage
        self.manifestID = manifestID
        self.closedAt = WallTime(milliseconds: closedAt)
        self.plan = plan
    }
}
