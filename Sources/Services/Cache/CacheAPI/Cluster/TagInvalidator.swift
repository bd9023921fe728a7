import CacheEngine
import Cluster
import Host
import Reactor
import Replication

/// Runs the rounds of tag invalidation that `TagInvalidations` asks for. Lives on the first loop, which owns the links
/// to other nodes.
final class TagInvalidator: @unchecked Sendable {
    // Used on the first loop only. Other threads hold a reference only to schedule calls on that loop.

    typealias Asker = (_ id: NodeID, _ payload: [UInt8], _ time: Interval, _ completion: @escaping ([UInt8]?) -> Void)
        ->
        Void

    enum Outcome {
        /// The `pending` members could not be told.
        case done(pending: [NodeID])
        /// The node did not trust its clock in time. The invalidation may still take effect.
        case untrusted
        /// The other nodes exclude this one. The invalidation may have taken effect on some nodes.
        case outside
    }

    private struct Caller {
        let deadline: MonotonicTime
        let completion: @Sendable (Outcome) -> Void
    }

    private let node: NodeContext
    private let others: () -> [NodeID]
    private let ask: Asker
    private var core = TagInvalidations()
    private var callers: [UInt64: Caller] = [:]
    private var latest: UInt64 = 0

    /// How long to wait for a member's answer in each round.
    private static let answerTime = Interval.seconds(1)
    /// How often a waiting round checks whether the node trusts its clock again.
    private static let trustInterval = Interval.milliseconds(20)

    private var loop: EventLoop { node.loopSet.loops[0] }

    /// `others` returns the other members that may hold entries.
    init(_ node: NodeContext, others: @escaping () -> [NodeID], ask: @escaping Asker) {
        self.node = node
        self.others = others
        self.ask = ask
    }

    /// Voids all entries with this tag that were written before this call. Returns false if too many invalidations are
    /// already waiting.
    ///
    /// - Parameter time: how long to wait for the node to trust its clock.
    func invalidate(_ tag: UInt64, time: Interval, completion: @escaping @Sendable (Outcome) -> Void) -> Bool {
        loop.assertInLoop()
        latest += 1
        guard let directives = core.begin(latest, tag: tag) else { return false }
        callers[latest] = Caller(deadline: loop.monotonicNow + time, completion: completion)
        perform(directives)
        return true
    }

    private func perform(_ directives: [TagInvalidations.Directive]) {
        loop.assertInLoop()
        for directive in directives {
            switch directive {
            case .readClocks(let tags): whenTrusted { [self] in readClocks(voiding: tags) }
            case .tell(let tags, let time, let silent):
                whenTrusted { [self] in await broadcast(TagQuestion(time: time, tags: tags), silent) }
            case .finish(let numbers, let pending):
                for number in numbers { callers.removeValue(forKey: number)?.completion(.done(pending: pending)) }
            }
        }
    }

    /// Runs the next step of a round once the node trusts its clock. A stamp from a wrong clock would stay in the
    /// future after the clock is corrected. The round is abandoned if all callers give up meanwhile.
    private func whenTrusted(_ step: @escaping @Sendable () async -> Void) {
        loop.run { [self] in
            while !LoopCache.of(loop).replicas.trustsClock {
                let isOutside = LoopCache.of(loop).replicas.isOutside
                for (number, caller) in callers where isOutside || loop.monotonicNow >= caller.deadline {
                    callers[number] = nil
                    caller.completion(isOutside ? .outside : .untrusted)
                }
                guard !callers.isEmpty else {
                    core = TagInvalidations()
                    return
                }
                await loop.sleep(for: Self.trustInterval)
            }
            await step()
        }
    }

    private func readClocks(voiding tags: [UInt64]) {
        let question = TagQuestion(time: (loop.now + Self.answerTime).milliseconds, tags: tags)
        ask(others(), question.payload(as: .clock), read: ClockAnswer.decode) { [self] clocks in
            whenTrusted { [self] in
                let own = await node.readClocks(voiding: tags, until: .max)
                perform(core.clocksRead(own: own, members: clocks, now: loop.now.milliseconds))
            }
        }
    }

    /// Runs the second round. This node applies the invalidation before it tells the others, so that a peer that
    /// connects meanwhile can read the new tag stamps from this node.
    private func broadcast(_ question: TagQuestion, _ silent: [NodeID]) async {
        await node.invalidate(question)
        let payload = question.payload(as: .invalidate)
        for id in silent { ask(id, payload, Self.answerTime) { _ in } }
        ask(others().filter { !silent.contains($0) }, payload, read: TagQuestion.isDone) { [self] answers in
            perform(core.finishBroadcast(missed: answers.filter { $0.value == nil }.map(\.key)))
        }
    }

    /// Asks all `members`, and calls `completion` with their answers. A late or unreadable answer is nil.
    private func ask<Answer: Sendable>(
        _ members: [NodeID], _ payload: [UInt8], read: @escaping ([UInt8]) -> Answer?,
        completion: @escaping @Sendable ([NodeID: Answer?]) -> Void
    ) {
        let collected = Collected<(NodeID, Answer?)>(from: members.count) { answers in
            completion(Dictionary(uniqueKeysWithValues: answers))
        }
        for id in members {
            ask(id, payload, Self.answerTime) { collected.add([(id, $0.flatMap(read))]) }
        }
    }
}

// MARK: - On the node that is asked

extension NodeContext {
    /// Voids `tags` on every loop, and returns a hybrid time that none of this node's earlier stamps exceeds.
    ///
    /// - Parameter expiry: when the asking node gives up, in milliseconds since 1970. After that, a loop only reads its
    ///   clock. Otherwise a node that resumes from a pause would void values that were stored after the invalidation.
    func readClocks(voiding tags: [UInt64], until expiry: UInt64) async -> UInt64 {
        await loopSet.gather { [cache] in await cache.shards[$0.index].readClock(voiding: tags, until: expiry) }.max()
            ?? 0
    }

    /// Applies the invalidation, and returns once it is in force on every loop.
    func invalidate(_ question: TagQuestion) async {
        _ = await loopSet.gather { [cache, excerpt = question.excerpt] in
            await cache.shards[$0.index].mergeTags(excerpt)
        }
    }
}

extension CacheShard {
    fileprivate func readClock(voiding tags: [UInt64], until expiry: UInt64) -> UInt64 {
        guard now < expiry else { return keyspace.clockReading }
        mergeTags(TagQuestion(time: stampAboveAll().time, tags: tags).excerpt)
        // The other nodes would refuse a time from the future. Each voids its own entries of that kind.
        return keyspace.clockReading
    }
}

/// The message that asks a member to run either round of an invalidation. Its layout, with sizes in bytes, is
///
///     kind 1 | time 8 | tags 8 each
///
/// In the first round `time` is when the asking node gives up, and the answer is a `ClockAnswer`. In the second round
/// `time` is the final stamp, below which tagged entries are void, and the answer is the byte `done`.
struct TagQuestion: Equatable {
    let time: UInt64
    let tags: [UInt64]

    static let done: UInt8 = 1

    /// Returns true if the answer is a confirmation. Otherwise returns nil, which counts as no answer.
    static func isDone(_ answer: [UInt8]) -> Bool? { answer.first == done ? true : nil }

    func payload(as kind: PeerQuestion) -> [UInt8] {
        var writer = WireWriter(capacity: 9 + tags.count * 8)
        writer.append(kind.rawValue)
        writer.append(time)
        for tag in tags { writer.append(tag) }
        return writer.bytes
    }

    init(time: UInt64, tags: [UInt64]) {
        self.time = time
        self.tags = tags
    }

    /// Decodes a payload whose first byte, the `PeerQuestion` kind, has already been removed.
    init(decoding bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        time = try reader.number()
        var tags: [UInt64] = []
        while reader.remaining > 0 { tags.append(try reader.number()) }
        self.tags = tags
    }

    var excerpt: TagExcerpt {
        TagExcerpt(next: 0, floor: 0, stamps: tags.map { TagStamp(tag: $0, time: time) })
    }
}

/// A member's answer in the first round of an invalidation: its hybrid clock time, in 8 bytes.
enum ClockAnswer {
    static func encode(_ time: UInt64) -> [UInt8] {
        var writer = WireWriter(capacity: 8)
        writer.append(time)
        return writer.bytes
    }

    static func decode(_ bytes: [UInt8]) -> UInt64? {
        var reader = WireReader(bytes.span)
        guard let time = try? reader.number(UInt64.self), reader.remaining == 0 else { return nil }
        return time
    }
}
