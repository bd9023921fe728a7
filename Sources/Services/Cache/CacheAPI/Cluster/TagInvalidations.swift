import Cluster

/// How tags are invalidated on all nodes (Cache rule 24), in two rounds:
///
/// 1. All members say how far their clocks are. What was answered before lies below the highest of them.
/// 2. All members learn the tags with the time above that. From then on they stamp later ones.
///
/// Those who come while a round is under way wait for the next, and go together: one after the other, a thousand of
/// them would take two thousand round trips. They may not join a round that has begun: a clock that was read before
/// they came says nothing of what was written in between.
struct TagInvalidations {
    enum Directive: Equatable {
        /// To be answered with `clocksRead`.
        case readClocks
        /// To be answered with `told`. `silent`: who has not answered yet. They are told too, and not waited for.
        case tell([UInt64], at: UInt64, silent: [NodeID])
        /// `pending`: members that may still have entries with these tags, until they are heard again.
        case finish([UInt64], pending: [NodeID])
    }

    private struct Item {
        let number: UInt64
        let tag: UInt64
    }

    private var waiting: [Item] = []
    private var underWay: [Item] = []
    private var silent: Set<NodeID> = []

    /// The most invalidations that may wait for a round.
    static let waitingMax = 65_536
    /// Tags in one round: they fit a frame.
    static let tagsMax = 4_096

    /// Nil: as many wait as may.
    mutating func begin(_ number: UInt64, tag: UInt64) -> [Directive]? {
        guard waiting.count < Self.waitingMax else { return nil }
        waiting.append(Item(number: number, tag: tag))
        return underWay.isEmpty ? next() : []
    }

    /// - Parameters:
    ///   - own: the highest hybrid time of this node.
    ///   - members: those of the others; nil: no answer.
    ///   - now: milliseconds since 1970. Clocks too far ahead of it do not count (rule 15).
    mutating func clocksRead(own: UInt64, members: [NodeID: UInt64?], now: UInt64) -> [Directive] {
        var highest = own
        for (id, time) in members {
            if let time, time >> 16 <= now + HybridClock.aheadMax {
                highest = max(highest, time)
            } else {
                silent.insert(id)
            }
        }
        return [.tell(Set(underWay.map(\.tag)).sorted(), at: highest + 1, silent: silent.sorted())]
    }

    /// `missed`: who has not confirmed.
    mutating func told(missed: [NodeID]) -> [Directive] {
        let finished = Directive.finish(underWay.map(\.number), pending: silent.union(missed).sorted())
        underWay = []
        silent = []
        return [finished] + next()
    }

    private mutating func next() -> [Directive] {
        guard !waiting.isEmpty else { return [] }
        underWay = Array(waiting.prefix(Self.tagsMax))
        waiting.removeFirst(underWay.count)
        return [.readClocks]
    }
}
