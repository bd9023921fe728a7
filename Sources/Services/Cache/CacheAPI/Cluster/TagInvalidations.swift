import Cluster

/// Invalidates tags on all nodes, in two rounds (Cache rule 24):
///
/// 1. Each loop of each member voids the tags at a fresh stamp of its own, and reports that stamp. If it only read its
///    clock, a change between the rounds could lift an old value's version above the final stamp.
/// 2. All members learn the tags with a time above the highest stamp. Their later writes get higher versions.
///
/// Invalidations that arrive meanwhile share the next pair of rounds. They cannot join the current one, because its
/// stamps may be older than writes that they must void.
struct TagInvalidations {
    enum Directive: Equatable {
        /// To be answered with `clocksRead`.
        case readClocks(voiding: [UInt64])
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
        return [.tell(tags, at: highest + 1, silent: silent.sorted())]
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
        return [.readClocks(voiding: tags)]
    }

    private var tags: [UInt64] { Set(underWay.map(\.tag)).sorted() }
}
