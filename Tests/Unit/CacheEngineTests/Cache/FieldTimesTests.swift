import Cluster
import Replication
import Structures
import TestSupport
import Testing

@testable import CacheEngine

extension TableHarness {
    /// Gives the hash a header with these times, and `more` further elements.
    fileprivate mutating func editHash(_ key: [UInt8], _ times: FieldTimes, more: Int) throws {
        let header =
            [0, 1] + [UInt8](repeating: 9, count: 8)
            + [times.first, times.end].flatMap { time in
                (0..<8).map { UInt8(truncatingIfNeeded: time >> (56 - 8 * $0)) }
            }
        let (version, element) = (stamp(), [UInt8](repeating: 7, count: 100))
        _ = try table.edit(table.key(key.span), .hash, growth: 100 * more, now: now, version: version, tags: tags) {
            if $0.isEmpty { $0.append(header.span) } else { $0.replace(at: 0, with: header.span) }
            for _ in 0..<more { $0.append(element.span) }
        }
    }

    fileprivate static func owning(_ key: [UInt8], isPrimary: Bool) throws -> TableHarness {
        var harness = try TableHarness(loop: Int(partition(of: key).rawValue), loopCount: PartitionID.count)
        harness.table.setPrimaryEpoch(at: 0, isPrimary: isPrimary, leavesTombstones: false)
        return harness
    }
}

/// A hash of 2 elements is flat, and one of 100 a tree.
struct FieldTimesTests {
    private let key = bytes("codes")

    @Test(arguments: [2, 100]) func theKeyEndsWithItsLastFieldAndOnlyThePrimaryDropsIt(size: Int) throws {
        var primary = try TableHarness.owning(key, isPrimary: true)
        var copy = try TableHarness.owning(key, isPrimary: false)
        let start = primary.now
        for (end, more) in [(start + 10, size), (start + 50, 1)] {
            try primary.editHash(key, FieldTimes(first: start + 5, end: end), more: more)
            for entry in primary.table.takeChanges().parts.flatMap(\.written) {
                let isApplied = copy.table.apply(entry, at: 0, now: start)
                #expect(isApplied)
            }
        }
        for (time, isThere) in [(start + 49, true), (start + 50, false)] {
            (primary.now, copy.now) = (time, time)
            let found = [primary.get(key) != nil, copy.get(key) != nil]
            #expect(found == [isThere, isThere])
        }
        _ = copy.table.expireSome(now: copy.now, visits: 10_000)
        let counts = [primary.table.partitions[0].index.count, copy.table.partitions[0].index.count]
        #expect(counts == [0, 1])
    }

    @Test(arguments: [2, 100]) func theWalkNamesAHashWithDueFieldsAndLeavesItAsItIs(size: Int) throws {
        var harness = try TableHarness()
        try harness.editHash(key, FieldTimes(first: harness.now + 5, end: 0), more: size)
        let before = harness.encoded(key)
        for (time, expected) in [(4, []), (5, [key])] as [(UInt64, Set<[UInt8]>)] {
            let removed = harness.table.expireSome(now: harness.now + time, visits: 100_000)
            let due = harness.table.maintenance.dueHashes
            #expect(removed == 0 && due == expected)
        }
        let after = harness.encoded(key)
        #expect(before != nil && after == before)
    }

    /// 0.2.0 refuses an entry with this bit, and so never shows a deadline as a field.
    @Test func aWholeHashAPartAndAnEditSayThatTheyHaveDeadlines() throws {
        var primary = try TableHarness.owning(key, isPrimary: true)
        let times = FieldTimes(first: primary.now + 5, end: 0)
        try primary.editHash(key, times, more: 100)
        let keyHash = primary.table.takeChanges().parts.flatMap(\.written)[0].keyHash
        try primary.editHash(key, times, more: 1)
        guard case .edit(_, let edit) = primary.table.takeChanges().parts.flatMap(\.written)[0].content else {
            throw WireError.invalid
        }
        let (lent, whole) = (primary.table.tree(of: keyHash, at: 0), primary.encoded(key))
        let part = try #require(lent).part(from: 50, bytesMax: 1_000).bytes
        #expect([whole?[0], part[0], edit.first].map { $0.map { $0 & 64 } } == [64, 64, 64])
    }

    /// Splices go by position, and a later record extends the deadline.
    @Test(arguments: [2, 100]) func aLogOfEditsLoadsAlikeLongAfterItsFirstDeadline(size: Int) throws {
        let (log, first, second) = (NaiveLog(), try DatabaseNode(), try DatabaseNode())
        let (key, start, year) = (testDatabase.key(for: key.span), first.harness.now, UInt64(365 * 86_400_000))
        try first.load(log)
        for (end, more) in [(start + 10, size), (start + 20, 1), (start + 2 * year, 1)] {
            try first.harness.editHash(key, FieldTimes(first: start + 10, end: end), more: more)
            first.store(log)
        }
        second.harness.now += year
        try second.load(log)
        let (expected, found) = (first.harness.encoded(key), second.harness.encoded(key))
        #expect(expected != nil && found == expected)
    }
}
