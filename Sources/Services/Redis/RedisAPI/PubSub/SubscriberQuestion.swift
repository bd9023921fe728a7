import Cluster
import Host
import Reactor

/// Asks how many clients of a node have subscribed to each of some channels. As `PeerQuestion.receivers`, it also
/// counts the patterns that match.
///
///     question: sharded 1 | count 4 | for each channel: length 4, name
///     answer:   count 4 | for each channel: subscribers 4
struct SubscriberQuestion: Sendable {
    let channels: [[UInt8]]
    let isSharded: Bool

    /// The limit on the channel bytes in one message. No client can subscribe to a single name that exceeds it.
    static let bytesMax = 48 << 10

    /// The indexes of the channels, in groups that each fit one message.
    fileprivate var pages: [[Int]] {
        var pages: [[Int]] = []
        var room = 0
        for (index, channel) in channels.enumerated() where channel.count <= Self.bytesMax {
            if channel.count + 4 > room {
                pages.append([])
                room = Self.bytesMax
            }
            pages[pages.count - 1].append(index)
            room -= channel.count + 4
        }
        return pages
    }

    func bytes(of page: [Int]) -> [UInt8] {
        var writer = WireWriter()
        writer.append(isSharded)
        writer.append(list: page) { $0.append(data: channels[$1]) }
        return writer.bytes
    }

    fileprivate static func answer(_ counts: [Int]) -> [UInt8] {
        var writer = WireWriter()
        writer.append(list: counts) { $0.append(UInt32(clamping: $1)) }
        return writer.bytes
    }

    /// Returns nil for an answer that is empty or malformed.
    static func counts(in answer: [UInt8]) -> [Int]? {
        var reader = WireReader(answer.span)
        return try? reader.list(max: bytesMax) { reader throws(WireError) in Int(try reader.number(UInt32.self)) }
    }
}

extension SubscriberQuestion {
    fileprivate init(_ bytes: [UInt8]) throws(WireError) {
        var reader = WireReader(bytes.span)
        isSharded = try reader.flag()
        channels = try reader.list(max: Self.bytesMax) { reader throws(WireError) in try reader.data() }
    }
}

extension RedisService {
    /// The subscribers of this node and of all linked members. One that does not answer counts as none.
    func subscriberCounts(_ question: SubscriberQuestion) async -> [Int] {
        let others = await loop.gather(cluster.view.snapshot.links.keys) { await self.counts(question, at: $0) }
        return others.reduce(await ownCounts(question)) { zip($0, $1).map(+) }
    }

    func answerSubscribers(_ payload: [UInt8]) async -> [UInt8] {
        guard let question = try? SubscriberQuestion(payload) else { return [] }
        return SubscriberQuestion.answer(await ownCounts(question))
    }

    /// Counts at once, because the messages follow the question.
    func answerReceivers(_ payload: [UInt8]) -> [UInt8] {
        guard let question = try? SubscriberQuestion(payload) else { return [] }
        return SubscriberQuestion.answer(
            question.channels.map { (try? pubsub.countReceivers(of: $0.span, isSharded: question.isSharded)) ?? 0 })
    }

    private func ownCounts(_ question: SubscriberQuestion) async -> [Int] {
        let counts = await cluster.node.loopSet.gather { loop in
            question.channels.map { PubSubHub.of(loop).subscriberCount(of: $0, isSharded: question.isSharded) }
        }
        return question.channels.indices.map { index in counts.reduce(0) { $0 + $1[index] } }
    }

    private func counts(_ question: SubscriberQuestion, at peer: NodeID) async -> [Int] {
        var counts = question.channels.map { _ in 0 }
        for page in question.pages {
            let answer = await cluster.ask(peer, .subscribers, question.bytes(of: page))
            guard let found = answer.flatMap(SubscriberQuestion.counts) else { break }
            for (index, count) in zip(page, found) { counts[index] = count }
        }
        return counts
    }
}
