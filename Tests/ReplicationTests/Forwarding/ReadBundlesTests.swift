import Cluster
import Reactor
import Replication
import Testing

/// Reads of one loop, and what each of those who asked has been told.
private struct ReadBench {
    final class Asker {}

    static let (a, b) = (NodeID("a")!, NodeID("b")!)

    var bundles = ReadBundles()
    var told: [Int: [UInt8]] = [:]
    private let asker = Asker()
    private var count: UInt64 = 0

    private mutating func takeNumber() -> ForwardNumber {
        count += 1
        return ForwardNumber(loop: 0, count: count)
    }

    /// Its tag is its number.
    mutating func ask(_ peer: NodeID, partition: UInt16 = 5, _ question: [UInt8] = [1], hasRoom: Bool = true) {
        let number = takeNumber()
        let read = ReadBundles.Read(
            number: number, partition: PartitionID(rawValue: partition), key: 1, asker: asker,
            tag: Int(number.rawValue))
        let isTaken = bundles.append(read, to: peer) { $0.append(raw: question) }
        #expect(isTaken == hasRoom)
    }

    /// Ends the turn. Each message goes through the codec, as between nodes.
    mutating func send(now: UInt64 = 0, time: UInt64 = 5_000) throws -> [(peer: NodeID, message: ForwardedReads)] {
        var count = count
        defer { self.count = count }
        let messages = bundles.take(time: time, at: Moment(monotonic: now, wall: 4_000)) {
            count += 1
            return ForwardNumber(loop: 0, count: count)
        }
        return try messages.map { peer, reads in
            guard case .reads(let read) = try ExchangeCodec.decode(ExchangeCodec.encode(.reads(reads)).span).first
            else {
                throw WireFault.invalid
            }
            #expect(read == reads)
            return (peer, read)
        }
    }

    /// Answers by `peer`; nil: to be asked again.
    mutating func answer(
        _ number: ForwardNumber, by peer: NodeID, _ answers: [(index: Int, answer: [UInt8]?)]
    ) throws -> [ReadBundles.Returned] {
        var writer = ReadAnswersWriter(number)
        for (index, answer) in answers {
            if let answer { writer.append(index) { $0.append(raw: answer) } } else { writer.appendUnanswered(index) }
        }
        let sent = ExchangeMessage.readAnswers(writer.answers)
        guard case .readAnswers(let read) = try ExchangeCodec.decode(ExchangeCodec.encode(sent).span).first else {
            throw WireFault.invalid
        }
        var told = told
        defer { self.told = told }
        return bundles.answered(read, by: peer) { read, answer in
            #expect(told.updateValue([UInt8](span: answer), forKey: read.tag) == nil, "told twice")
        }
    }
}

extension ForwardedReads {
    fileprivate var questions: [[UInt8]] {
        var questions: [[UInt8]] = []
        show { index, _, question in
            #expect(index == questions.count)
            questions.append([UInt8](span: question))
        }
        return questions
    }
}

struct ReadBundlesTests {
    private let a = ReadBench.a
    private let b = ReadBench.b

    private func tags(_ returned: [ReadBundles.Returned]) -> [Int] { returned.map(\.read.tag) }

    @Test func readsOfATurnGoInOneMessageToEachNode() throws {
        var bench = ReadBench()
        bench.ask(b, [1])
        bench.ask(a, [2])
        bench.ask(b, [])
        bench.ask(b, partition: 1_023, [3, 4])
        #expect(bench.bundles.isFilling)
        let messages = try bench.send()
        #expect(!bench.bundles.isFilling && bench.bundles.count == 4)
        #expect(messages.map(\.peer) == [a, b])
        #expect(messages.map(\.message.questions) == [[[2]], [[1], [], [3, 4]]])
        #expect(messages.allSatisfy { $0.message.deadline == 9_000 })
        #expect(try bench.send().isEmpty)
    }

    @Test func answersComeInAnyOrderAndOnlyOnceFromWhoWasAsked() throws {
        var bench = ReadBench()
        for byte: UInt8 in 1...3 { bench.ask(a, [byte]) }
        let number = try bench.send()[0].message.number
        #expect(try bench.answer(number, by: a, [(2, [30]), (0, [])]).isEmpty)
        #expect(bench.told == [1: [], 3: [30]])
        #expect(try bench.answer(number, by: a, [(2, [31]), (9, [1])]).isEmpty)
        #expect(try bench.answer(number, by: b, [(1, [21])]).isEmpty, "an answer of somebody else")
        #expect(bench.bundles.count == 1)
        #expect(try bench.answer(number, by: a, [(1, [20])]).isEmpty)
        #expect(bench.told == [1: [], 2: [20], 3: [30]] && bench.bundles.isEmpty)
        #expect(try bench.answer(number, by: a, [(1, [20])]).isEmpty, "nobody waits any more")
    }

    @Test func whatIsNotAnsweredGoesTheOtherWayWithItsNumberAndQuestion() throws {
        var bench = ReadBench()
        for byte: UInt8 in 1...3 { bench.ask(a, [byte, byte]) }
        let number = try bench.send()[0].message.number
        let returned = try bench.answer(number, by: a, [(2, nil), (1, [20]), (0, nil)])
        #expect(returned.map(\.question) == [[1, 1], [3, 3]])
        #expect(returned.map(\.read.number) == [1, 3].map { ForwardNumber(loop: 0, count: $0) })
        #expect(bench.told == [2: [20]] && bench.bundles.isEmpty)
    }

    @Test func whatALostNodeHadAndWhatDidNotLeaveGoTheOtherWay() throws {
        var bench = ReadBench()
        bench.ask(a)
        bench.ask(b)
        _ = try bench.send()
        bench.ask(a)
        bench.ask(b)
        let second = try bench.send()
        #expect(tags(bench.bundles.lost(a)) == [1, 5])
        #expect(bench.bundles.lost(a).isEmpty && bench.bundles.count == 2)
        #expect(tags(bench.bundles.unsent(second[1].message.number)) == [6])
        #expect(bench.bundles.unsent(second[1].message.number).isEmpty)
        #expect(tags(bench.bundles.lost(b)) == [2] && bench.bundles.isEmpty)
    }

    /// What has not left has no node to be lost at.
    @Test func whatHasNotLeftIsNotLost() throws {
        var bench = ReadBench()
        bench.ask(a)
        let returned = bench.bundles.lost(a) + bench.bundles.tick(now: .max - 1)
        #expect(returned.isEmpty)
        #expect(try bench.send().count == 1)
    }

    @Test(arguments: [
        (ReplicaRoute.execute, [1, 3]), (.read, [1, 3]), (.forward([ReadBench.a]), [3]),
        (.forward([ReadBench.b, ReadBench.a]), []), (.wait, []), (.full, []),
    ]) func readsFollowTheRouteOfTheirPartition(_ route: ReplicaRoute, _ expected: [Int]) throws {
        var bench = ReadBench()
        bench.ask(a)
        bench.ask(a, partition: 6)
        bench.ask(b)
        _ = try bench.send()
        #expect(tags(bench.bundles.routeChanged(PartitionID(rawValue: 5)) { route }) == expected)
        #expect(bench.bundles.count == 3 - expected.count)
    }

    /// A read of a turn in which the primary changes would come to the old one, and from there behind writes that go to
    /// the new one at once.
    @Test func whatHasNotLeftFollowsTheRouteToo() throws {
        var bench = ReadBench()
        let long = [UInt8](repeating: 7, count: ExchangeCodec.shortMax / 2 - 1)
        bench.ask(a, long)
        bench.ask(a)
        bench.ask(a, partition: 6)
        let returned = bench.bundles.routeChanged(PartitionID(rawValue: 5)) { .forward([b]) }
        #expect(tags(returned) == [1, 2] && returned.map(\.deadline) == [nil, nil])
        #expect(returned[0].question == long && bench.bundles.count == 1)
        let messages = try bench.send()
        #expect(messages.count == 1, "nothing is left in the other")
        #expect(try bench.answer(messages[0].message.number, by: a, [(0, [1]), (1, [2])]).isEmpty)
        #expect(bench.told == [3: [2]] && bench.bundles.isEmpty)
    }

    /// It is not asked again before: a write behind it may have been done by then.
    @Test func aSilentNodeIsWaitedForUntilTheDeadline() throws {
        var bench = ReadBench()
        bench.ask(a)
        _ = try bench.send(now: 100, time: 1_000)
        bench.ask(b)
        _ = try bench.send(now: 101, time: 1_000)
        #expect(bench.bundles.tick(now: 1_099).isEmpty)
        let returned = bench.bundles.tick(now: 1_100)
        #expect(tags(returned) == [1] && returned[0].deadline == 1_100)
        #expect(tags(bench.bundles.tick(now: 1_101)) == [3] && bench.bundles.isEmpty)
    }

    @Test func thereIsALimitAndRoomAgainAfterAnswers() throws {
        var bench = ReadBench()
        for _ in 0..<ReadBundles.countMax { bench.ask(a) }
        bench.ask(a, hasRoom: false)
        bench.ask(b, hasRoom: false)
        let number = try bench.send()[0].message.number
        _ = try bench.answer(number, by: a, [(0, [1])])
        bench.ask(b)
        bench.ask(b, hasRoom: false)
    }

    /// Long messages go over the bulk link, where writes that were begun later would overtake them.
    @Test func everyMessageIsAShortOne() throws {
        var bench = ReadBench()
        let question = [UInt8](repeating: 7, count: ExchangeCodec.shortMax / 2 - 1)
        for size in [1, question.count, 1, 3_000, 3_000, question.count, question.count, 0] {
            bench.ask(a, Array(question.prefix(size)))
        }
        let messages = try bench.send()
        #expect(messages.flatMap(\.message.questions).map(\.count).reduce(0, +) == 3 * question.count + 6_002)
        for (_, message) in messages {
            #expect(ExchangeCodec.encode(.reads(message)).count <= ExchangeCodec.shortMax)
        }
        // In the order of their numbers.
        #expect(tags(bench.bundles.lost(a)) == Array(1...8))
    }
}
