import Cluster
import Reactor
import Replication
import Structures
import TestSupport
import Testing

@testable import CacheEngine

let testDatabase = DatabaseID(stored: 8)!.durable
let durableNames = (0..<6).map { Array("key\($0)".utf8) }

func durableKey(_ index: Int) -> [UInt8] {
    let name = durableNames[index]
    return testDatabase.key(for: name.span)
}

/// The log's rules, without a disk.
final class NaiveLog {
    var state = DurableLogState()
    var lanes: [DurableLane: [DurableChunk]] = [:]
    var seals = 0
    /// Pages of the base that were asked for.
    var baseReads = 0
    var isOwnCopyBehind = false

    func perform(_ request: DurableLogRequest) -> DurableLogAnswer? {
        switch request {
        case .claim: state.epoch += 1
        case .figures:
            var answer = DurableLogAnswer(state)
            answer.isOwnCopyBehind = isOwnCopyBehind
            return answer
        case .check(let epoch, let last): guard epoch == state.epoch, last.contains(state.last) else { return nil }
        case .page(let epoch, let lane, let from):
            if lane == .base { baseReads += 1 }
            let chunks = lanes[lane, default: []].filter {
                $0.number >= from && (lane == .tail || $0.number <= state.sealed)
            }
            return epoch == state.epoch ? DurableLogAnswer(state, chunks: Array(chunks.prefix(40))) : nil
        case .append(let append):
            guard append.epoch == state.epoch, state.last...state.last + 1 ~= append.number else { return nil }
            guard append.number > state.last else { break }
            for (lane, bytes) in [(DurableLane.base, append.base), (.tail, append.tail)] where !bytes.isEmpty {
                lanes[lane, default: []].append(DurableChunk(number: append.number, epoch: append.epoch, bytes: bytes))
            }
            (state.last, state.size) = (append.number, append.size)
            guard let start = append.seals else { break }
            (state.start, state.sealed, seals) = (start, append.number, seals + 1)
            lanes = lanes.mapValues { $0.filter { $0.number >= start } }
        }
        return DurableLogAnswer(state)
    }
}

/// A node that takes itself for the primary, or follows the log as a standby.
final class DatabaseNode {
    var harness: TableHarness
    var core: DurableCore<() -> Void>
    var time: MonotonicTime = 0

    init(loops: Int = 1, chunkBytes: Int = 4_000, seed: UInt64 = TableHarness.seed) throws {
        harness = try TableHarness(loop: 8 % loops, loopCount: loops, seed: seed)
        var limits = DurableLimits()
        (limits.chunkBytes, limits.tailBytesMin, limits.outcomeTime, limits.restTime) = (chunkBytes, 500, 50, 5)
        (limits.coldBytesMin, limits.dropKeysMax, limits.youngTailBytesMin) = (0, 2, 500)
        core = DurableCore(testDatabase, limits)
        core.home = .here(isWhole: true)
    }

    func nextCall() -> (ticket: UInt64, request: DurableLogRequest)? {
        (time, core.isWanted) = (time + 1, true)
        return core.nextCall(&harness.table, now: time)
    }

    func answered(_ ticket: UInt64, _ answer: DurableLogAnswer?) {
        replied(ticket, answer.map { .answer($0) } ?? .refused)
    }

    func replied(_ ticket: UInt64, _ reply: DurableLogReply) {
        core.handleLogReply(
            ticket, reply, &harness.table, at: Moment(monotonic: time, wall: WallTime(milliseconds: harness.now)))
        for (reply, copies) in core.takeEnded() where copies != nil { reply() }
    }

    func step(_ log: NaiveLog) {
        if let (ticket, request) = nextCall() { answered(ticket, log.perform(request)) }
    }

    func load(_ log: NaiveLog) throws {
        while core.phase != .serving, core.failure == nil { step(log) }
        try #require(core.failure == nil)
    }

    var report: DurableReport { core.report(harness.table, now: time) }

    func commit(reply: @escaping () -> Void) {
        for part in harness.table.takeDurableChanges().parts { core.record(part.written + part.dropped, now: time) }
        core.holdReply(reply)
    }

    func store(_ log: NaiveLog) {
        var isStored = false
        commit { isStored = true }
        while !isStored { step(log) }
    }

    func edit(_ name: [UInt8], in database: DatabaseID = testDatabase, _ body: (inout Elements) -> Void) {
        let (key, version) = (database.key(for: name.span), harness.stamp())
        _ = try? harness.table.edit(
            harness.table.key(key.span), .list, growth: 0, now: harness.now, version: version, tags: harness.tags, body)
    }

    func change(in database: DatabaseID = testDatabase, using random: inout SeededRandom) throws {
        let (name, count) = (durableNames.randomElement(using: &random)!, Int.random(in: 1...20, using: &random))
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

    func contents(of database: DatabaseID = testDatabase) -> [[UInt8]?] {
        durableNames.map { harness.encoded(database.key(for: $0.span)) }
    }
}
