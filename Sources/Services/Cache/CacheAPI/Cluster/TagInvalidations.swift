import Cluster
import Reactor

/// Invalidates tags on all nodes. Every loop must learn of an invalidation, which takes two rounds
/// (cache rule: tag invalidation):
///
/// 1. Each loop of each member takes a fresh stamp from its hybrid clock, voids all older entries with these tags,
///    and reports that stamp. If the loop only read its clock, a change between the rounds could lift an old value's
///    version above the final stamp, and the value would survive.
/// 2. All members record the tags as invalidated at the final stamp, a time above the highest one reported. Their
///    later writes get higher versions.
///
/// Invalidations that arrive meanwhile share the next pair of rounds. They cannot join the current pair, because its
/// stamps may be older than writes that the new invalidations must void.
struct TagInvalidations {
    enum Directive: Equatable {
        /// Run the first round, then call `clocksRead`.
        case readClocks(voiding: [UInt64])
        /// Run the second round, then call `finishBroadcast`. The `silent` members gave no usable answer in the first
        /// round. Send them the final stamp too, but don't wait for their confirmation.
        case tell([UInt64], at: UInt64, silent: [NodeID])
        /// These invalidations are done. The `pending` members may keep the tagged entries until they are reachable
        /// again.
        case finish([UInt64], pending: [NodeID])
    }

    private struct Item {
        let number: UInt64
        let tag: UInt64
    }

    private var waiting: [Item] = []
    private var inFlight: [Item] = []
    private var silent: Set<NodeID> = []

    /// The most invalidations that may wait for a round.
    static let waitingMax = 65_536
    /// The most tags in one round, so that they fit in a frame.
    static let tagsMax = 4_096

    /// Queues an invalidation, and starts a round if none is running. Returns nil if the queue is full.
    mutating func begin(_ number: UInt64, tag: UInt64) -> [Directive]? {
        guard waiting.count < Self.waitingMax else { return nil }
        waiting.append(Item(number: number, tag: tag))
        return inFlight.isEmpty ? next() : []
    }

    /// Ends the first round.
    ///
    /// - Parameters:
    ///   - own: the highest hybrid time of this node.
    ///   - members: the highest hybrid time of each other member, or nil if it did not answer.
    ///   - now: milliseconds since 1970. A member whose time is too far ahead of `now` counts as not having
    ///     answered (cache rule: clock skew).
    mutating func clocksRead(own: UInt64, members: [NodeID: UInt64?], now: UInt64) -> [Directive] {
        var highest = own
        for (id, time) in members {
            if let time, time >> 16 <= now + HybridClock.aheadMax.milliseconds {
                highest = max(highest, time)
            } else {
                silent.insert(id)
            }
        }
        return [.tell(tags, at: highest + 1, silent: silent.sorted())]
    }

    /// Ends the second round. `missed` lists the members that did not confirm it.
    mutating func finishBroadcast(missed: [NodeID]) -> [Directive] {
        let finished = Directive.finish(inFlight.map(\.number), pending: silent.union(missed).sorted())
        inFlight = []
        silent = []
        return [finished] + next()
    }

    private mutating func next() -> [Directive] {
        guard !waiting.isEmpty else { return [] }
        inFlight = Array(waiting.prefix(Self.tagsMax))
        waiting.removeFirst(inFlight.count)
        return [.readClocks(voiding: tags)]
    }

    private var tags: [UInt64] { Set(inFlight.map(\.tag)).sorted() }
}
