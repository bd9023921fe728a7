import Cluster
import Reactor
import Replication
import Structures
import TestSupport
import Testing

@testable import CacheEngine

private typealias Primary = DatabaseNode

private let (database, names) = (testDatabase, durableNames)

struct DurableCoreTests {
    /// Each successor's clock is behind, and it takes over in the middle of a record or of a compaction. Every
    /// fourth has another cluster name.
    @Test(.optimisedOnly, arguments: [1, 3], UInt64(1)...3) func aSuccessorLoadsWholeRequestsAndAllThatWereAnswered(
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
            let size = primary.harness.table.size(of: database)
            #expect(size == DurableSize())
        }
        #expect(log.seals > 5)
    }

    @Test(arguments: [false, true]) func aWriteThatChangesNothingNeedsASyncOnlyIfItMayHaveADuplicate(
        mayHaveDuplicate: Bool
    ) throws {
        let log = NaiveLog()
        let primary = try Primary()
        try primary.load(log)
        let now = WallTime(milliseconds: primary.harness.now)
        let cachedReply = CachedReply(id: WriteID(high: 1, low: 1), executedAt: now, outcome: [7])
        let last = log.state.last

        var isAnswered = false
        primary.core.record([], cachedReply: cachedReply, mayHaveDuplicate: mayHaveDuplicate, now: primary.time)
        primary.core.holdReply { isAnswered = true }
        #expect(!isAnswered)
        primary.step(log)
        #expect(isAnswered && log.state.last == last + (mayHaveDuplicate ? 1 : 0))

        // A retry must not run behind a later change, so whoever loads that change knows the cached reply too.
        try primary.harness.putPlain(durableKey(0), [1])
        primary.store(log)
        let successor = try Primary()
        try successor.load(log)
        #expect(successor.core.recent.answer(to: cachedReply.id, issuedAt: now) == .done(outcome: [7]))
    }

    @Test func cachedRepliesThatNoReplyAwaitsDoNotPileUp() throws {
        let log = NaiveLog()
        let primary = try Primary(chunkBytes: DurableChunk.bytesMax)
        try primary.load(log)
        let (now, last) = (WallTime(milliseconds: primary.harness.now), log.state.last)

        for number in 1...70 as ClosedRange<UInt64> {
            let outcome = [UInt8](repeating: 0, count: 1_000)
            let cachedReply = CachedReply(id: WriteID(high: 1, low: number), executedAt: now, outcome: outcome)
            primary.core.record([], cachedReply: cachedReply, mayHaveDuplicate: false, now: primary.time)
            primary.store(log)
            if number == 60 { #expect(log.state.last == last) }
        }
        #expect(log.state.last > last)
    }

    @Test func aFillOfNewKeysSealsNoBaseAndOverwritingThemTwiceDoes() throws {
        let log = NaiveLog()
        let primary = try Primary()
        try primary.load(log)
        func writeAll(_ byte: UInt8) throws {
            for number in 0..<200 {
                let name = Array("new\(number)".utf8)
                try primary.harness.putPlain(database.key(for: name.span), Array(repeating: byte, count: 1_000))
                primary.store(log)
            }
            for _ in 0..<500 { primary.step(log) }
        }

        for _ in 0..<100 { primary.step(log) }
        let seals = log.seals
        try writeAll(1)
        #expect(log.seals == seals)

        try writeAll(2)
        try writeAll(3)
        #expect(log.seals > seals)
    }

    /// Each request reads the length of a list, and some push to it.
    @Test(.optimisedOnly, arguments: UInt64(1)...10) func twoPrimariesOnALossyLogAnswerNothingStaleAndNothingTwice(
        seed: UInt64
    ) throws {
        var random = SeededRandom(seed: seed)
        let (log, primaries) = (NaiveLog(), [try Primary(), try Primary()])
        var inFlight: [() -> Void] = []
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
                if fate < 2 { inFlight.append { primary.answered(ticket, nil) } }
                for _ in 0..<(fate == 0 ? 0 : fate < 6 ? 2 : 1) {
                    inFlight.append {
                        let answer = log.perform(request)
                        inFlight.append { primary.answered(ticket, answer) }
                    }
                }
            }
            guard let index = inFlight.indices.randomElement(using: &random), Bool.random(using: &random) else {
                continue
            }
            inFlight.remove(at: index)()
        }
        #expect(pushed.count > 100 && log.state.epoch > 20)
    }

    @Test func oldKeysMoveInOnlyFromAWholeHomeAndStartOverAfterABreak() throws {
        var random = SeededRandom(seed: 1)
        let (log, primary) = (NaiveLog(), try Primary(chunkBytes: 300))
        let twin = try #require(database.volatileTwin)
        for _ in 0..<200 { try primary.change(in: twin, using: &random) }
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
        #expect(primary.contents() == primary.contents(of: twin).map { $0.map(EntryCodec.madeDurable) })
    }

    /// The seed of key hashes comes from the cluster's name.
    @Test func aLogLoadsUnderThreeNamesInARow() throws {
        let (log, element) = (NaiveLog(), [UInt8](repeating: 1, count: 60))
        let first = try Primary(seed: 1)
        try first.load(log)
        for name in names[1...3] { try first.harness.putPlain(database.key(for: name.span), element) }
        first.edit(names[0]) { list in for _ in 0..<3_000 { list.append(element.span) } }
        first.store(log)
        first.edit(names[0]) { $0.remove(0..<1) }
        first.harness.remove(durableKey(1))
        first.store(log)

        let interrupted = try Primary(seed: 2)
        while interrupted.core.phase != .rewriting { interrupted.step(log) }
        interrupted.step(log)
        #expect(interrupted.core.phase == .rewriting && !interrupted.core.takesRequests)

        let second = try Primary(seed: 2)
        try second.load(log)
        #expect(second.contents() == first.contents())
        second.edit(names[0]) { $0.remove(0..<1) }
        second.harness.remove(durableKey(2))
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
            try primary.harness.putPlain(durableKey(index), .init(repeating: 1, count: 5_000))
            primary.store(log)
        }
        return log
    }

    @Test func aDatabaseWithKeysIsDownUntilItIsLoadedAndCountsOnceInMemory() throws {
        let (log, primary) = (try filledLog(), try Primary())
        #expect(primary.report.isDown && primary.report.trouble == .noLog)
        primary.step(log)
        var loaded: Set<Int> = []
        while primary.core.phase != .serving {
            let bytes = primary.harness.table.size(of: database).bytes
            #expect(primary.report.isDown && primary.report.trouble == .loading)
            #expect(primary.report.bytesElsewhere + bytes == log.state.size.bytes)
            loaded.insert(bytes)
            primary.step(log)
        }
        #expect(loaded.count > 2 && primary.report.trouble == nil && primary.report.bytesElsewhere == 0)
    }

    @Test func anEmptyDatabaseIsDownOnlyWhileItsStateIsUnknown() throws {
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
        var append = DurableAppend(epoch: log.state.epoch, number: log.state.last + 1)
        (append.tail, append.size) = ([1, 0, 0, 0, 9], log.state.size)
        _ = log.perform(.append(append))
        for _ in 0..<200 { primary.step(log) }
        #expect(primary.report.isDown && primary.report.trouble == .unreadable)
        primary.core.forgetLog()
        try primary.load(try filledLog())
        #expect(primary.report.trouble == nil)
    }

    @Test func aReplyWhoseRecordsWereLostBreaksAnInvariant() throws {
        let primary = try Primary()
        try primary.load(NaiveLog())
        try primary.harness.putPlain(durableKey(0), [1])
        primary.commit {}
        try primary.core.checkInvariants()
        primary.core.state.whileServing { writer, _ in writer = DurableWriter(database, stored: (0, 0), DurableLimits())
        }
        #expect(throws: BrokenInvariant("a reply waits only for records that were written")) {
            try primary.core.checkInvariants()
        }
    }
}
