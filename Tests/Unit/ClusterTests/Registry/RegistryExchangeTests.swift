import Cluster
import Reactor
import TestSupport
import Testing

/// How nodes tell each other of changes.
struct RegistryExchangeTests {
    private static let nodes = ["n1", "n2"].map { NodeID($0)! }

    /// Pulls one node's registry into another's, encoding and decoding every message.
    private func pull(_ registry: inout Registry, from other: Registry) throws -> Int {
        var (after, messages): (String?, Int) = (nil, 0)
        repeat {
            let question = RegistryMessage.compare(registry.range(after: after)).bytes
            #expect(question.count <= RequestTable.payloadMax - 1)
            guard case .compare(let range) = try RegistryMessage(decoding: question.span) else { return messages }
            let answer = other.missingRecords(for: range).bytes
            #expect(answer.count <= RequestTable.payloadMax)
            let delta = try RegistryDelta(decoding: answer.span)
            _ = registry.merge(delta.records, now: 1)
            after = delta.next
            messages += 1
        } while after != nil
        return messages
    }

    @Test func registriesThatPullFromEachOtherAreAlikeWhateverTheyHeld() throws {
        var random = SeededRandom(seed: 1)
        var registries = [Registry(), Registry()]
        for number in 0..<4_000 {
            let side = number % 2
            let key = "key/\(Int.random(in: 0..<2_500, using: &random))"
            let value = [UInt8](repeating: 7, count: Int.random(in: 0..<900, using: &random))
            let isDeletion = Int.random(in: 0..<5, using: &random) == 0
            _ = try registries[side].change(
                key, to: isDeletion ? nil : value, by: "ann", at: Self.nodes[side],
                now: WallTime(milliseconds: UInt64.random(in: 0..<1_000, using: &random)))
        }
        var (left, right) = (registries[0], registries[1])
        #expect(left.digest != right.digest)
        let messages = try pull(&left, from: right)
        #expect(messages > 5)
        _ = try pull(&right, from: left)
        #expect(left.all == right.all)
        #expect(left.digest == right.digest)
    }

    /// The next change gets a version above the one that it replaces, and tombstones are kept for a while after their
    /// end.
    @Test(arguments: [(UInt64.max, WallTime.zero), (UInt64(1) << 20, WallTime.never)])
    func timesThatNothingCanFollowAreRefused(time: UInt64, until: WallTime) {
        let record = RegistryRecord(
            key: "k", value: nil, version: RegistryVersion(time: time, node: Self.nodes[0]), author: "ann",
            until: until)
        #expect(throws: WireError.invalid) {
            try RegistryMessage(decoding: RegistryMessage.take([record]).bytes.span)
        }
    }

    @Test func theAuditOfSeveralNodesComesInPagesWithoutGapsOrRepetitions() throws {
        var logs = [ChangeLog(), ChangeLog()]
        var registry = Registry()
        var expected: [ChangeLog.Place] = []
        for number in 0..<700 {
            let record = try registry.change(
                "k\(number % 50)", to: [UInt8](repeating: 1, count: 200), by: "ann",
                reason: String(repeating: "r", count: 300), at: Self.nodes[0],
                now: WallTime(milliseconds: UInt64(number)))
            expected.append(record.place)
            // Each node missed some.
            if number % 3 != 0 { logs[0].append([record]) }
            if number % 3 != 1 { logs[1].append([record]) }
        }
        var (found, place): ([ChangeLog.Place], ChangeLog.Place?) = ([], nil)
        while true {
            let pages = try logs.map { log in
                try ChangeLog.Page(decoding: log.page(before: place, limit: 100).bytes.span)
            }
            let page = ChangeLog.merge(pages, limit: 100)
            found += page.records.map(\.place)
            guard page.isCut, let last = page.records.last else { break }
            place = last.place
        }
        #expect(found == expected.reversed())
    }

    @Test func everyMessageReadsBackAndBrokenOnesAreRefused() throws {
        var registry = Registry()
        let record = try registry.change("a", to: [1], by: "ann", reason: "é", until: 9, at: Self.nodes[0], now: 1)
        let messages: [RegistryMessage] = [
            .digest, .take([record]), .compare(registry.range(after: nil)), .compare(registry.range(after: "a")),
            .changes(before: nil, limit: 7), .changes(before: record.place, limit: 7),
        ]
        for message in messages {
            let bytes = message.bytes
            #expect(try RegistryMessage(decoding: bytes.span) == message)
            #expect(throws: WireError.self) { try RegistryMessage(decoding: (bytes + [0]).span) }
            for end in bytes.indices {
                #expect(throws: WireError.self) { try RegistryMessage(decoding: Array(bytes[..<end]).span) }
            }
        }
    }
}
