import Cluster
import Replication
import Structures
import TestSupport
import Testing

@testable import CacheEngine

private let group = DatabaseID(exactly: 8)!.durable
private let names = (0..<6).map { Array("key\($0)".utf8) }

private func key(_ index: Int) -> [UInt8] {
    let name = names[index]
    return group.key(for: name.span)
}

/// The log's rules, without a disk.
private final class NaiveLog {
    var state = GroupState()
    var lanes: [GroupLane: [GroupChunk]] = [:]
    var seals = 0

    func perform(_ request: GroupRequest) -> GroupAnswer? {
        switch request {
        case .claim: state.epoch += 1
        case .figures: break
        case .check(let epoch, let last): guard (epoch, last) == (state.epoch, state.last) else { return nil }
        case .page(let epoch, let lane, let from):
            let chunks = lanes[lane, default: []].filter {
                $0.number >= from && (lane == .tail || $0.number <= state.sealed)
            }
            return epoch == state.epoch ? GroupAnswer(state, chunks: Array(chunks.prefix(40))) : nil
        case .append(let append):
            guard append.epoch == state.epoch, state.last...state.last + 1 ~= append.number else { return nil }
            guard append.number > state.last else { break }
            for (lane, bytes) in [(GroupLane.base, append.base), (.tail, append.tail)] where !bytes.isEmpty {
                lanes[lane, default: []].append(GroupChunk(number: append.number, epoch: append.epoch, bytes: bytes))
            }
            (state.last, state.size) = (append.number, append.size)
            guard let start = append.seals else { break }
            (state.start, state.sealed, seals) = (start, append.number, seals + 1)
            lanes = lanes.mapValues { $0.filter { $0.number >= start } }
        }
        return GroupAnswer(state)
    }
}

/// A node that takes itself for the primary.
private final class Primary {
    var harness: TableHarness
    var core: GroupCore<() -> Void>
    var time: UInt64 = 0

    init(loops: Int = 1, chunkBytes: Int = 4_000, seed: UInt64 = TableHarness.seed) throws {
        harness = try TableHarness(loop: 8 % loops, loopCount: loops, seed: seed)
        core = GroupCore(group, GroupLimits(chunkBytes: chunkBytes, tailBytesMin: 500, outcomeTime: 50, restTime: 5))
        core.home = .here(isWhole: true)
    }

    func nextCall() -> (ticket: UInt64, request: GroupRequest)? {
        (time, core.isWanted) = (time + 1, true)
        return core.nextCall(&harness.table, now: time)
    }

    func answered(_ ticket: UInt64, _ answer: GroupAnswer?) {
        core.answered(ticket, answer, &harness.table, at: Moment(monotonic: time, wall: harness.now))
        for (reply, copies) in core.takeEnded() where copies != nil { reply() }
    }

    func step(_ log: NaiveLog) {
        if let (ticket, request) = nextCall() { answered(ticket, log.perform(request)) }
    }

    func load(_ log: NaiveLog) throws {
        while core.phase != .serving, core.fault == nil { step(log) }
        try #require(core.fault == nil)
    }

    var report: GroupReport { core.report(harness.table, now: time) }

    func commit(reply: @escaping () -> Void) {
        for part in harness.table.takeDurableChanges().parts { core.record(part.written + part.dropped, now: time) }
        core.hold(reply)
    }

    func store(_ log: NaiveLog) {
        var isStored = false
        commit { isStored = true }
        while !isStored { step(log) }
    }

    func edit(_ name: [UInt8], in database: DatabaseID = group, _ body: (inout Elements) -> Void) {
        let (key, version) = (database.key(for: name.span), harness.stamp())
        _ = try? harness.table.edit(
            harness.table.key(key.span), .list, growth: 0, now: harness.now, version: version, tags: harness.tags, body)
    }

    func change(in database: DatabaseID = group, using random: inout SeededRandom) throws {
        let (name, count) = (names.randomElement(using: &random)!, Int.random(in: 1...20, using: &random))
        let element = [UInt8](repeating: .random(in: 0...255, using: &random), count: 60)
        switch Int.random(in: 0..<100, using: &random) {
        case 0: edit(name, in: database) { list in for _ in 0..<1_200 { list.append(element.span) } }
        case 1..<60: edit(name, in: database) { list in for _ in 0..<count { list.append(element.span) } }
        case 60..<88: edit(name, in: database) { $0.remove(0..<min(count, $0.count)) }
        case 88..<92: try harness.putPlain(database.key(for: name.span), element)
        case 92..<99: harness.remove(database.key(for: name.span))
        default:
            let version = harness.stamp()
            harness.table.clear(database.partition!, of: database, before: version)
        }
    }

    func contents(of database: DatabaseID = group) -> [[UInt8]?] {
        names.map { harness.encoded(database.key(for: $0.span)) }
    }
}

struct GroupCoreTests {
    /// Each successor's clock is behind, and it takes over in the middle of a record or of a compaction. Every
    /// fourth has another cluster name.
    @Test(arguments: [1, 3], UInt64(1)...3) func aSuccessorLoadsWholeRequestsAndAllThatWereAnswered(
        loops: Int, seed: UInt64
    ) throws {
        var random = SeededRandom(seed: seed)
        let log = NaiveLog()
        var history: [[[UInt8]?]] = [names.map { _ in nil }]
        var answered = 0
        for round in UInt64(0)..<20 {
            let chunkBytes = Int.random(in: 1_000...20_000, using: &random)
            let primary = try Primary(loops: loops, chunkBytes: chunkBytes, seed: round / 4)
            primary.harness.now -= 1_000 * round
            try primary.load(log)
            let isKnown = history[answered...].contains(primary.contents())
            try #require(isKnown, "round \(round)")
            (history, answered) = ([primary.contents()], 0)
            for number in 1...Int.random(in: 1...200, using: &random) {
                for _ in 0..<2 { try primary.change(using: &random) }
                history.append(primary.contents())
                primary.commit { answered = number }
                for _ in 0..<Int.random(in: 0...2, using: &random) { primary.step(log) }
            }
            _ = log.perform(.claim)
            while primary.core.phase != .idle { primary.step(log) }
            let size = primary.harness.table.size(of: group)
            #expect(size == GroupSize())
        }
        #expect(log.seals > 5)
    }

    /// Each request reads the length of a list, and some push to it.
    @Test(arguments: UInt64(1)...10) func twoPrimariesOnALossyLogAnswerNothingStaleAndNothingTwice(seed: UInt64) throws
    {
        var random = SeededRandom(seed: seed)
        let (log, primaries) = (NaiveLog(), [try Primary(), try Primary()])
        var underWay: [() -> Void] = []
        var (highest, pushed) = (0, Set<Int>())
        for _ in 0..<20_000 {
            let primary = primaries.randomElement(using: &random)!
            if primary.core.takesRequests, Int.random(in: 0..<4, using: &random) == 0 {
                let (least, pushes) = (highest, Bool.random(using: &random))
                var length = 0
                primary.edit(names[0]) { list in
                    if pushes { list.append(Span()) }
                    length = list.count
                }
                primary.commit {
                    #expect(length >= least)
                    if pushes { #expect(pushed.insert(length).inserted) }
                    highest = max(highest, length)
                }
            }
            let mayCall = primary.core.phase != .idle || Int.random(in: 0..<10, using: &random) == 0
            if mayCall, let (ticket, request) = primary.nextCall() {
                let fate = Int.random(in: 0..<60, using: &random)
                if fate < 2 { underWay.append { primary.answered(ticket, nil) } }
                for _ in 0..<(fate == 0 ? 0 : fate < 6 ? 2 : 1) {
                    underWay.append {
                        let answer = log.perform(request)
                        underWay.append { primary.answered(ticket, answer) }
                    }
                }
            }
            guard let place = underWay.indices.randomElement(using: &random), Bool.random(using: &random) else {
                continue
            }
            underWay.remove(at: place)()
        }
        #expect(pushed.count > 100 && log.state.epoch > 20)
    }

    @Test func oldKeysMoveInOnlyFromAWholeHomeAndStartOverAfterABreak() throws {
        var random = SeededRandom(seed: 1)
        let (log, primary) = (NaiveLog(), try Primary(chunkBytes: 300))
        for _ in 0..<200 { try primary.change(in: group.shown, using: &random) }
        primary.core.home = .here(isWhole: false)
        for _ in 0..<20 { primary.step(log) }
        #expect(log.state.last == 0)
        primary.core.home = .here(isWhole: true)
        while log.state.last < 2 { primary.step(log) }
        primary.core.home = .unsure
        primary.step(log)
        #expect(primary.core.phase == .idle && log.state.sealed == 0)
        primary.core.home = .here(isWhole: true)
        try primary.load(log)
        #expect(primary.contents() == primary.contents(of: group.shown).map { $0.map(EntryCodec.madeDurable) })
    }

    /// The seed of key hashes comes from the cluster's name.
    @Test func aLogLoadsUnderThreeNamesInARow() throws {
        let (log, element) = (NaiveLog(), [UInt8](repeating: 1, count: 60))
        let first = try Primary(seed: 1)
        try first.load(log)
        for name in names[1...3] { try first.harness.putPlain(group.key(for: name.span), element) }
        first.edit(names[0]) { list in for _ in 0..<3_000 { list.append(element.span) } }
        first.store(log)
        first.edit(names[0]) { $0.remove(0..<1) }
        first.harness.remove(key(1))
        first.store(log)

        let interrupted = try Primary(seed: 2)
        while interrupted.core.phase != .rewriting { interrupted.step(log) }
        interrupted.step(log)
        #expect(interrupted.core.phase == .rewriting && !interrupted.core.takesRequests)

        let second = try Primary(seed: 2)
        try second.load(log)
        #expect(second.contents() == first.contents())
        second.edit(names[0]) { $0.remove(0..<1) }
        second.harness.remove(key(2))
        second.store(log)

        let third = try Primary(seed: 3)
        try third.load(log)
        #expect(third.contents() == second.contents())
        #expect(third.contents().map { $0 != nil } == [true, false, false, true, false, false])
    }

    private func filledLog() throws -> NaiveLog {
        let (log, primary) = (NaiveLog(), try Primary(chunkBytes: 300))
        try primary.load(log)
        for index in names.indices {
            try primary.harness.putPlain(key(index), .init(repeating: 1, count: 5_000))
            primary.store(log)
        }
        return log
    }

    @Test func aGroupWithKeysIsDownUntilItIsLoadedAndCountsOnceInMemory() throws {
        let (log, primary) = (try filledLog(), try Primary())
        #expect(primary.report.isDown && primary.report.trouble == .noLog)
        primary.step(log)
        var loaded: Set<Int> = []
        while primary.core.phase != .serving {
            let bytes = primary.harness.table.size(of: group).bytes
            #expect(primary.report.isDown && primary.report.trouble == .loading)
            #expect(primary.report.bytesElsewhere + bytes == log.state.size.bytes)
            loaded.insert(bytes)
            primary.step(log)
        }
        #expect(loaded.count > 2 && primary.report.trouble == nil && primary.report.bytesElsewhere == 0)
    }

    @Test func anEmptyGroupIsDownOnlyWhileItsStateIsUnknown() throws {
        let (log, primary) = (NaiveLog(), try Primary())
        primary.step(log)
        for _ in 0..<4_000 {
            guard let (ticket, request) = primary.nextCall() else { continue }
            primary.answered(ticket, request == .claim ? nil : log.perform(request))
            #expect(!primary.report.isDown)
        }
        #expect(primary.report.trouble == .noLog)
        primary.core.forgetLog()
        #expect(primary.report.isDown)
        primary.core.home = .away
        primary.step(log)
        #expect(primary.report.trouble == nil)
        primary.core.home = .here(isWhole: true)
        #expect(primary.report.isDown, "another primary may have added keys")
    }

    @Test func anUnreadableLogIsReportedUntilARestoreReplacesIt() throws {
        let (log, primary) = (try filledLog(), try Primary())
        var append = GroupAppend(epoch: log.state.epoch, number: log.state.last + 1)
        (append.tail, append.size) = ([1, 0, 0, 0, 9], log.state.size)
        _ = log.perform(.append(append))
        for _ in 0..<200 { primary.step(log) }
        #expect(primary.report.isDown && primary.report.trouble == .unreadable)
        primary.core.forgetLog()
        try primary.load(try filledLog())
        #expect(primary.report.trouble == nil)
    }
}
